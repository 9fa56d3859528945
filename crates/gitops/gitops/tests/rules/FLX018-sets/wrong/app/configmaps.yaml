apiVersion: v1
kind: ConfigMap
metadata:
  name: app
  namespace: one
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: app
  namespace: two
