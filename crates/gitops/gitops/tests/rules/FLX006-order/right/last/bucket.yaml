apiVersion: source.toolkit.fluxcd.io/v1
kind: Bucket
metadata:
  name: files
  namespace: default
spec:
  interval: 1h
