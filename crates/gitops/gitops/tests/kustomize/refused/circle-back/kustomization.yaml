resources:
  - ../circle
