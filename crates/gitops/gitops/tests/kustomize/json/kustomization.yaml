resources:
  - object.json
patches:
  - path: patch.json
  - path: operations.json
    target: {kind: ConfigMap}
