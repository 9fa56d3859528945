apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: app
spec:
  valuesFrom:
    - kind: ConfigMap
      name: values
