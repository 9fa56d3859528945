apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata:
  name: many
  namespace: default
spec:
  refreshInterval: 5m
  secretStoreRef: {kind: ClusterSecretStore, name: vault}
  target: {name: app}
  data:
    - secretKey: k0
      remoteRef: {key: many/k0}
    - secretKey: k1
      remoteRef: {key: many/k1}
    - secretKey: k2
      remoteRef: {key: many/k2}
    - secretKey: k3
      remoteRef: {key: many/}
    - secretKey: k4
      remoteRef: {key: many/k4}
    - secretKey: k5
      remoteRef: {key: many/k5}
    - secretKey: k6
      remoteRef: {key: many/k6}
    - secretKey: k7
      remoteRef: {key: many/k7}
    - secretKey: k8
      remoteRef: {key: many/k8}
    - secretKey: k9
      remoteRef: {key: many/k9}
