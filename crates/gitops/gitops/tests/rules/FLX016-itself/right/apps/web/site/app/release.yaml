apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: site
  namespace: web
spec:
  interval: 1h
  chartRef: {kind: OCIRepository, name: site}
  install:
    remediation: {retries: 3}
  upgrade:
    remediation: {retries: 3}
  values:
    resources:
      requests: {memory: 64Mi}
