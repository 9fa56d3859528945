apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: app
  namespace: default
spec:
  interval: 1h
  chart:
    kind: OCIRepository
    spec:
      interval: 1h
      url: oci://registry.example/app
      ref:
        tag: 1.2.3
  install:
    remediation:
      retries: 3
  upgrade:
    remediation:
      retries: 3
  values:
    resources:
      requests: {memory: 64Mi}
