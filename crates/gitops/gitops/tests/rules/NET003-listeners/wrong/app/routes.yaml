apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: nobody
  namespace: default
spec:
  parentRefs:
    - name: public
      namespace: default
      sectionName: apex
    - name: public
      namespace: default
      sectionName: wild
  hostnames: [example.com, a.example.org]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: far
  namespace: media
spec:
  parentRefs:
    - name: public
      namespace: default
      sectionName: apex
  hostnames: [example.com]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: stranger
  namespace: other
spec:
  parentRefs:
    - name: public
      namespace: default
      sectionName: media
---
apiVersion: gateway.networking.k8s.io/v1alpha2
kind: TCPRoute
metadata:
  name: tcp
  namespace: default
spec:
  parentRefs:
    - name: pubic
      namespace: default
      sectionName: apex
