resources:
  - ../circle-back
