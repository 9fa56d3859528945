resources: [object.yaml]
patches:
  - target: {kind: ConfigMap}
    patch: "- {op: remove, path: /kind}"
