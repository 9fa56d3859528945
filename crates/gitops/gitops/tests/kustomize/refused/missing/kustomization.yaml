resources:
  - nowhere.yaml
