apiVersion: v1
kind: ConfigMap
metadata:
  name: app-values
  namespace: default
data:
  values.yaml: |
    resources:
      limits: {memory: 1Gi}
