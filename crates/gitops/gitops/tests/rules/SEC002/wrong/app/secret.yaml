apiVersion: v1
kind: Secret
metadata:
  name: app
  namespace: default
stringData:
  token: plain
