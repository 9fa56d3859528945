apiVersion: v1
kind: ConfigMap
metadata:
  name: third
  namespace: default
