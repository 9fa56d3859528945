resources: [configmap.yaml]
generators: [charts.yaml]
transformers: [prefix]
