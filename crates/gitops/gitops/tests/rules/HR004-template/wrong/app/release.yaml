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
        tag: latest
  install:
    remediation:
      retries: 3
  upgrade:
    remediation:
      retries: 3
  values:
    resources:
      requests: {memory: 64Mi}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: other
  namespace: default
spec:
  interval: 1h
  chart:
    kind: OCIRepository
    spec:
      interval: 1h
      url: oci://registry.example/other
      ref:
        semver: ^1
  install:
    remediation:
      retries: 3
  upgrade:
    remediation:
      retries: 3
  values:
    resources:
      requests: {memory: 64Mi}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: third
  namespace: default
spec:
  interval: 1h
  chart:
    kind: OCIRepository
    spec:
      interval: 1h
      url: oci://registry.example/third
  install:
    remediation:
      retries: 3
  upgrade:
    remediation:
      retries: 3
  values:
    resources:
      requests: {memory: 64Mi}
