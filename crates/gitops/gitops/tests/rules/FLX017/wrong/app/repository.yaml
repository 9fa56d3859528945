apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata:
  name: charts
  namespace: media
spec:
  interval: 1h
  url: https://charts.example
