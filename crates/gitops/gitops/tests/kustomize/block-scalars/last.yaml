apiVersion: v1
kind: ConfigMap
metadata: {name: last}
data:
  text: |
    one
    two