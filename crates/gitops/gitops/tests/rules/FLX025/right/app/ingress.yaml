apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: app
  namespace: default
spec:
  ingressClassName: internal
  defaultBackend:
    resource:
      apiGroup: example.com
      kind: Bucket
      name: files
