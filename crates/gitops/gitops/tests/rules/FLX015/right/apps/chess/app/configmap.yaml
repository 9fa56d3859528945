apiVersion: v1
kind: ConfigMap
metadata:
  name: chess
  namespace: default
