apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: site
  namespace: web
spec:
  interval: 1h
  chartRef: {kind: OCIRepository, name: site}
