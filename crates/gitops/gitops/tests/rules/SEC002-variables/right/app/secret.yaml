apiVersion: v1
kind: Secret
metadata:
  name: app
  namespace: default
stringData:
  username: admin
  password: ${TOKEN}
  url: postgres://admin:${TOKEN}@db
