apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: apps
  namespace: flux-system
spec:
  interval: 1h
  retryInterval: 2m
  timeout: 5m
  path: ./prod
  prune: true
  wait: true
  sourceRef: {kind: ExternalArtifact, name: shop_prod}
