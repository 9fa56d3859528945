apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: APP
  namespace: APP
spec:
  interval: 1h
  chartRef:
    kind: OCIRepository
    name: APP
  install:
    remediation:
      retries: 3
  upgrade:
    remediation:
      retries: 3
  valuesFrom:
    - kind: ConfigMap
      name: APP-values
  values:
    resources:
      requests: {memory: 64Mi}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: second
  namespace: APP
spec:
  interval: 1h
  releaseName: second
  dependsOn:
    - name: APP
  chart:
    spec:
      chart: second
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
  values:
    job:
      useHelmHooks: false
    image:
      repository: registry.example/second
      tag: 1.2.3
    resources:
      limits: {memory: 64Mi}
