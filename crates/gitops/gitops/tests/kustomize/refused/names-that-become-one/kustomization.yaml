resources: [object.yaml]
patches:
  - target: {kind: ConfigMap}
    patch: |
      - {op: replace, path: /metadata/name, value: c}
