apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: long
  namespace: default
spec:
  interval: 1h
  chart:
    spec:
      chart: app
      version: 1.2.3
      sourceRef:
        kind: HelmRepository
        name: charts
        namespace: flux-system
  install:
    remediation:
      retries: 3
  upgrade:
    remediation:
      retries: 3
  releaseName: a-name-that-is-long-enough-for-helm-to-say-no-to-it-now
  values:
    resources:
      requests: {memory: 64Mi}
