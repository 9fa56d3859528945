resources: [prefix.yaml]
