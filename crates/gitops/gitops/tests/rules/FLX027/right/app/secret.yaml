apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata:
  name: app
  namespace: default
spec:
  refreshInterval: 24h
  secretStoreRef: {kind: ClusterSecretStore, name: vault}
  target: {name: app}
  data:
    - secretKey: token
      remoteRef: {key: app/token}
