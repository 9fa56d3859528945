apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: other
  namespace: default
spec:
  rules:
    - host: app.example.com
