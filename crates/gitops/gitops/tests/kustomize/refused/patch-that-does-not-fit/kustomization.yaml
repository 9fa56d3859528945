resources:
  - ../../base
patches:
  - target: {kind: Service}
    patch: |-
      - {op: remove, path: /spec/nowhere}
