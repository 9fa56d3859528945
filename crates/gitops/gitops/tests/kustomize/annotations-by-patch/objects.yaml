apiVersion: v1
kind: ConfigMap
metadata: {name: none}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: blank
  annotations:
---
apiVersion: v1
kind: Service
metadata: {name: untouched}
spec: {ports: [{port: 80}]}
---
apiVersion: v1
kind: Secret
metadata: {name: secret}
