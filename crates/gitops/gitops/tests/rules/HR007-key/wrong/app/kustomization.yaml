resources: [release.yaml, repository.yaml]
configMapGenerator:
  - name: values
    namespace: default
    files: [values-app.yaml]
    options:
      disableNameSuffixHash: true
