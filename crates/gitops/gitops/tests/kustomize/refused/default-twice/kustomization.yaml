resources: [object.yaml, more.yaml]
