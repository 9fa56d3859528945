apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: known
  namespace: default
  annotations:
    external-dns.alpha.kubernetes.io/target: external.example.com
spec:
  ingressClassName: external
  rules:
    - host: app.example.com
