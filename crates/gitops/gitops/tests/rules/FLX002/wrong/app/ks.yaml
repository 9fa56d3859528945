apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: media
  namespace: media
spec:
  interval: 1h
  retryInterval: 2m
  timeout: 5m
  path: ./media
  prune: true
  wait: true
  sourceRef: {kind: GitRepository, name: flux-system}
