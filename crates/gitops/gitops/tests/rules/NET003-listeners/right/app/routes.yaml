apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: both
  namespace: default
spec:
  parentRefs:
    - name: public
      namespace: default
      sectionName: apex
    - name: public
      namespace: default
      sectionName: wild
  hostnames: [example.com, a.example.com]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: media
  namespace: media
spec:
  parentRefs:
    - name: public
      namespace: default
      sectionName: media
  hostnames: [a.example.com]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: all
  namespace: media
spec:
  parentRefs:
    - name: public
      namespace: default
      sectionName: all
  hostnames: [b.example.com]
---
apiVersion: gateway.networking.k8s.io/v1alpha2
kind: TCPRoute
metadata:
  name: tcp
  namespace: default
spec:
  parentRefs:
    - name: public
      namespace: default
      sectionName: all
  rules: [{backendRefs: [{name: app, port: 22}]}]
