resources:
  - ./one.yaml
  - ./two.yaml
