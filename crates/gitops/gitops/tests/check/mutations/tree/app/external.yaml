apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata:
  name: external
spec:
  refreshInterval: 24h
  secretStoreRef: {kind: ClusterSecretStore, name: vault}
  target: {name: external}
  data:
    - secretKey: token
      remoteRef: {key: APP/token}
---
apiVersion: v1
kind: Secret
metadata:
  name: placeholder
  annotations:
    nico.homystack.com/placeholder: "true"
stringData:
  token: later
