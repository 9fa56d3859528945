resources: [a.yaml]
patches:
  - path: patch.yaml
    target: {kind: ConfigMap}
