apiVersion: v1
kind: ConfigMap
metadata:
  name: go
  namespace: default
