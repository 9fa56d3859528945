apiVersion: source.toolkit.fluxcd.io/v1
kind: OCIRepository
metadata:
  name: one
  namespace: default
spec:
  interval: 1h
  ref:
    tag: 1.2.3
  url: oci://registry.example/app
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: OCIRepository
metadata:
  name: two
  namespace: default
spec:
  interval: 1h
  ref:
    tag: v1.3.0
  url: oci://registry.example/app
