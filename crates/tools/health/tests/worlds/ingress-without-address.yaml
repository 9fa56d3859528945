about: An Ingress that its controller leaves alone.
now: '2026-03-01T12:00:00Z'
issues:
- warning ingress-without-address Ingress apps/new
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: old
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  ingressClassName: internal
status:
  loadBalancer:
    ingress:
    - ip: 10.0.0.5
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: new
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  ingressClassName: internal
status:
  loadBalancer: {}
