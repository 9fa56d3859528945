about: 'A store that cannot be read: nothing else looks broken yet (failure 2).'
now: '2026-03-01T12:00:00Z'
issues:
- critical secret-store-not-ready ClusterSecretStore vault
- critical external-secret-not-synced ExternalSecret apps/db because ClusterSecretStore vault
- warning external-secret-not-synced ExternalSecret apps/web because ClusterSecretStore vault
- critical pod-config-missing Pod apps/db-0 because ClusterSecretStore vault
---
apiVersion: v1
kind: Node
metadata:
  name: node-1
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec: {}
status:
  conditions:
  - type: MemoryPressure
    status: 'False'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  - type: Ready
    status: 'True'
    reason: KubeletReady
    message: kubelet is posting ready status
    lastTransitionTime: '2026-01-30T12:00:00Z'
  nodeInfo:
    kubeletVersion: v1.36.1
    osImage: Talos (v1.12.0)
    bootID: b
---
apiVersion: external-secrets.io/v1
kind: ClusterSecretStore
metadata:
  name: vault
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  provider:
    vault: {}
status:
  conditions:
  - type: Ready
    status: 'False'
    reason: ValidationFailed
    message: 'unable to validate store: 403 permission denied'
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
    kind: ClusterSecretStore
    name: vault
  target:
    name: db-password
status:
  conditions:
  - type: Ready
    status: 'False'
    reason: SecretSyncedError
    message: could not get secret data from provider
    lastTransitionTime: '2026-03-01T10:00:00Z'
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata:
  name: web
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  refreshInterval: 1h0m0s
  secretStoreRef:
    kind: ClusterSecretStore
    name: vault
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  refreshTime: '2026-03-01T07:00:00Z'
---
apiVersion: v1
kind: Pod
metadata:
  name: db-0
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
spec:
  nodeName: node-1
  containers:
  - name: main
    image: registry.example:5000/main@sha256:0
status:
  phase: Pending
  startTime: '2026-01-20T12:00:00Z'
  conditions:
  - type: Ready
    status: 'False'
    reason: ContainersNotReady
    message: 'containers with unready status: [main]'
    lastTransitionTime: '2026-03-01T11:00:00Z'
  containerStatuses:
  - name: main
    restartCount: 0
    ready: false
    state:
      waiting:
        reason: CreateContainerConfigError
        message: secret "db-password" not found
    lastState: {}
