resources: [object.yaml]
commonLabels: {version: 1}
