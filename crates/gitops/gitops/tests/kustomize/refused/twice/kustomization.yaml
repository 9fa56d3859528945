resources:
  - ../../base
  - ../../base/service.yaml
