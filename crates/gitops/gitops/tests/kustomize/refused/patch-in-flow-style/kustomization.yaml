resources: [object.yaml]
patches:
  - target: {kind: ConfigMap}
    patch: "[{op: add, path: /data/c, value: d}]"
