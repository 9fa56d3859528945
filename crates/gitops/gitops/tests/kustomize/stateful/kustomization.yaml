namePrefix: pre-
namespace: data
resources: [objects.yaml]
commonLabels: {team: storage}
configMapGenerator:
  - name: settings
    literals: [a=b]
