resources:
  - object.yaml
  - comments.yaml
  - nothing.yaml
