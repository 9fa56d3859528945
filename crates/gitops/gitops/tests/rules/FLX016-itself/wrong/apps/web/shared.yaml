apiVersion: v1
kind: Namespace
metadata:
  name: web
  annotations:
    kustomize.toolkit.fluxcd.io/prune: disabled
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
  layerSelector:
    mediaType: application/vnd.cncf.helm.chart.content.v1.tar+gzip
    operation: copy
