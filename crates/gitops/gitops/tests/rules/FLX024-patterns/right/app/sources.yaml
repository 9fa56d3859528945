---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata:
  name: git
  namespace: flux-system
spec:
  interval: 1h
  timeout: 1.5m
  url: ssh://git@git.example/a
  ref: {tag: v1.2.3}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: OCIRepository
metadata:
  name: oci
  namespace: flux-system
spec:
  interval: 1h
  timeout: 1.5m
  url: oci://oci.example/a
  ref: {tag: 1.2.3}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata:
  name: helm
  namespace: flux-system
spec:
  interval: 1h
  timeout: 1.5m
  url: https://charts.example
