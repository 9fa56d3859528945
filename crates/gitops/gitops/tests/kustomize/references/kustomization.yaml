resources:
  - release.yaml
configMapGenerator:
  - name: values
    literals: [values.yaml=x]
configurations:
  - config.yaml
