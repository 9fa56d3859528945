apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: second
  namespace: default
spec:
  parentRefs:
    - name: public
      namespace: default
      sectionName: https
  hostnames: [second.example.com]
