apiVersion: source.toolkit.fluxcd.io/v1
kind: OCIRepository
metadata:
  name: app
  namespace: default
spec:
  interval: 1h
  ref:
    tag: 1.2.3
  url: oci://registry.example:5000/app
