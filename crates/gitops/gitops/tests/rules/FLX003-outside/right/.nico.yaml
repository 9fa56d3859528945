outside:
  - ClusterSecretStore vault
  - Gateway default/shared
  - Kustomization flux-system/infrastructure
