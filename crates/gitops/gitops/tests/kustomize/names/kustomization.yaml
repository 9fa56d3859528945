namePrefix: pre-
nameSuffix: -v2
resources:
  - ../base
  - rbac.yaml
