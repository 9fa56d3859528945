resources:
  - odd.yaml
  - list.yaml
