apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: other
  namespace: default
  annotations:
    external-dns.alpha.kubernetes.io/target: external.example.com
spec:
  ingressClassName: internal
  rules:
    - host: app.example.com
