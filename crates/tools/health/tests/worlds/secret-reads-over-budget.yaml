about: 42 keys, each read once an hour, of a store that counts (failure 8).
now: '2026-03-01T12:00:00Z'
issues:
- warning secret-reads-over-budget ClusterSecretStore onepassword
---
apiVersion: external-secrets.io/v1
kind: ClusterSecretStore
metadata:
  name: onepassword
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  provider:
    onepassword:
      connectHost: http://x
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
  name: s0
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  refreshInterval: 1h0m0s
  secretStoreRef:
    kind: ClusterSecretStore
    name: onepassword
  data:
  - &id001 {}
  - *id001
  - *id001
  - *id001
  - *id001
  - *id001
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  refreshTime: '2026-03-01T11:50:00Z'
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata:
  name: s1
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  refreshInterval: 1h0m0s
  secretStoreRef:
    kind: ClusterSecretStore
    name: onepassword
  data:
  - &id001 {}
  - *id001
  - *id001
  - *id001
  - *id001
  - *id001
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  refreshTime: '2026-03-01T11:50:00Z'
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata:
  name: s2
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  refreshInterval: 1h0m0s
  secretStoreRef:
    kind: ClusterSecretStore
    name: onepassword
  data:
  - &id001 {}
  - *id001
  - *id001
  - *id001
  - *id001
  - *id001
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  refreshTime: '2026-03-01T11:50:00Z'
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata:
  name: s3
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  refreshInterval: 1h0m0s
  secretStoreRef:
    kind: ClusterSecretStore
    name: onepassword
  data:
  - &id001 {}
  - *id001
  - *id001
  - *id001
  - *id001
  - *id001
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  refreshTime: '2026-03-01T11:50:00Z'
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata:
  name: s4
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  refreshInterval: 1h0m0s
  secretStoreRef:
    kind: ClusterSecretStore
    name: onepassword
  data:
  - &id001 {}
  - *id001
  - *id001
  - *id001
  - *id001
  - *id001
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  refreshTime: '2026-03-01T11:50:00Z'
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata:
  name: s5
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  refreshInterval: 1h0m0s
  secretStoreRef:
    kind: ClusterSecretStore
    name: onepassword
  data:
  - &id001 {}
  - *id001
  - *id001
  - *id001
  - *id001
  - *id001
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  refreshTime: '2026-03-01T11:50:00Z'
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata:
  name: s6
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  refreshInterval: 1h0m0s
  secretStoreRef:
    kind: ClusterSecretStore
    name: onepassword
  data:
  - &id001 {}
  - *id001
  - *id001
  - *id001
  - *id001
  - *id001
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  refreshTime: '2026-03-01T11:50:00Z'
