apiVersion: v1
kind: Secret
metadata:
  name: app
  namespace: default
stringData:
  username: admin
  password: a
  url: postgres://admin:${TOKEN}@db
