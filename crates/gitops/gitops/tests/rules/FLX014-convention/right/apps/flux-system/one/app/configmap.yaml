apiVersion: v1
kind: ConfigMap
metadata:
  name: one
  namespace: default
