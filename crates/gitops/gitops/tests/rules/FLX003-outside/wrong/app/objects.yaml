apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata:
  name: app
  namespace: default
spec:
  refreshInterval: 12h
  secretStoreRef:
    kind: ClusterSecretStore
    name: vault
  target:
    name: app
  dataFrom:
    - extract:
        key: app
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: app
  namespace: default
spec:
  parentRefs:
    - name: shared
      namespace: default
      sectionName: http
  hostnames: [a.example.com]
