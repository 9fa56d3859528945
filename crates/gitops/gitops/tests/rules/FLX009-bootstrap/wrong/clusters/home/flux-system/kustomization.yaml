resources:
  - sync.yaml
