apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: site
  namespace: web
spec:
  interval: 1h
  retryInterval: 2m
  path: ./apps/web/site
  prune: true
  sourceRef: {kind: GitRepository, name: flux-system, namespace: flux-system}
