resources:
  - a.yaml
