namespace: media
resources:
  - rbac.yaml
  - ../base
