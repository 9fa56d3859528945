apiVersion: v1
kind: Namespace
metadata:
  name: web
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: OCIRepository
metadata:
  name: site
  namespace: web
spec:
  interval: 1h
  url: oci://registry.example/charts/site
  ref: {tag: 1.0.0}
