about: A key that the store does not have.
now: '2026-03-01T12:00:00Z'
issues:
- critical external-secret-not-synced ExternalSecret apps/db
---
apiVersion: external-secrets.io/v1
kind: SecretStore
metadata:
  name: vault
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  provider:
    vault: {}
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata:
  name: db
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  refreshInterval: 1h0m0s
  secretStoreRef:
    name: vault
status:
  conditions:
  - type: Ready
    status: 'False'
    reason: SecretSyncedError
    message: Secret does not exist
    lastTransitionTime: '2026-03-01T10:00:00Z'
