apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: third
  namespace: default
spec:
  parentRefs:
    - name: public
      namespace: default
      sectionName: https
  hostnames: [app.example.org]
