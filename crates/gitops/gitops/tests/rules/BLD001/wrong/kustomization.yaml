resource:
  - a.yaml
