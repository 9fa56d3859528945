resource:
  - ../../base
