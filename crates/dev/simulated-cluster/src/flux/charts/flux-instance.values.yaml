fullnameOverride: flux
instance:
  distribution:
    version: 2.x
    registry: ghcr.io/fluxcd
  components: [source-controller, kustomize-controller, helm-controller, notification-controller]
  cluster:
    networkPolicy: true
  sync:
    kind: GitRepository
    interval: 1m
  kustomize:
    patches: []
