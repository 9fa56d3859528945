apiVersion: v1
kind: ConfigMap
metadata:
  name: APP-values
data:
  values.yaml: |
    replicas: 2
