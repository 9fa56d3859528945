apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: third
  namespace: default
spec:
  parentRefs:
    - name: public
      sectionName: https
  hostnames: [app.example.com]
