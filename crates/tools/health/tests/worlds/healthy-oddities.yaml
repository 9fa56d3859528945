about: 'What looks odd and is healthy: done Jobs, sidecars, suspended objects, old restarts, tombstones, Services
  of workloads that are scaled to nothing, claims that wait for a first Pod, short-lived certificates, stale reports
  of an older generation.'
now: '2026-03-01T12:00:00Z'
issues: []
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
apiVersion: v1
kind: Pod
metadata:
  name: backup-1
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
  ownerReferences:
  - apiVersion: apps/v1
    kind: Job
    name: backup
    controller: true
spec:
  nodeName: node-1
  containers:
  - name: main
    image: registry.example:5000/main@sha256:0
status:
  phase: Succeeded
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
    state:
      terminated:
        reason: Completed
        exitCode: 0
        startedAt: '2026-01-20T12:00:00Z'
        finishedAt: '2026-01-20T12:00:00Z'
    lastState: {}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: backup
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec: {}
status:
  succeeded: 1
  completionTime: '2026-01-20T12:00:00Z'
  conditions:
  - type: Complete
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
---
apiVersion: v1
kind: Pod
metadata:
  name: mesh-1
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
spec:
  nodeName: node-1
  containers:
  - name: main
    image: registry.example:5000/main@sha256:0
  initContainers:
  - name: proxy
    restartPolicy: Always
  - name: setup
status:
  phase: Running
  startTime: '2026-01-20T12:00:00Z'
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T11:00:00Z'
  containerStatuses:
  - name: main
    restartCount: 0
    ready: true
    state:
      running:
        startedAt: '2026-01-20T12:00:00Z'
    lastState: {}
  initContainerStatuses:
  - name: proxy
    restartCount: 0
    state:
      running:
        startedAt: '2026-01-20T12:00:00Z'
    lastState: {}
  - name: setup
    restartCount: 0
    state:
      terminated:
        reason: Completed
        exitCode: 0
        startedAt: '2026-01-20T12:00:00Z'
        finishedAt: '2026-01-20T12:00:00Z'
    lastState: {}
---
apiVersion: v1
kind: Pod
metadata:
  name: old-restarts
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
  phase: Running
  startTime: '2026-01-20T12:00:00Z'
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T11:00:00Z'
  containerStatuses:
  - name: main
    restartCount: 200
    state:
      running:
        startedAt: '2026-01-20T12:00:00Z'
    lastState:
      terminated:
        reason: Error
        exitCode: 1
        finishedAt: '2026-02-20T12:00:00Z'
---
apiVersion: v1
kind: Pod
metadata:
  name: evicted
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
  phase: Failed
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
      running:
        startedAt: '2026-01-20T12:00:00Z'
    lastState: {}
  reason: Evicted
  message: 'The node was low on resource: memory.'
---
apiVersion: v1
kind: Pod
metadata:
  name: retry-1
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
  ownerReferences:
  - apiVersion: apps/v1
    kind: Job
    name: backup
    controller: true
spec:
  nodeName: node-1
  containers:
  - name: main
    image: registry.example:5000/main@sha256:0
status:
  phase: Failed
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
      running:
        startedAt: '2026-01-20T12:00:00Z'
    lastState: {}
---
apiVersion: v1
kind: Pod
metadata:
  name: young
  namespace: apps
  creationTimestamp: '2026-03-01T11:59:00Z'
  generation: 1
  labels: {}
spec:
  containers:
  - name: main
    image: registry.example:5000/main@sha256:0
status:
  phase: Pending
  startTime: '2026-03-01T11:59:00Z'
  conditions:
  - type: Ready
    status: 'False'
    reason: ContainersNotReady
    message: 'containers with unready status: [main]'
    lastTransitionTime: '2026-03-01T11:59:00Z'
  - type: PodScheduled
    status: 'False'
    reason: Unschedulable
    message: '0/1 nodes are available: 1 Insufficient cpu.'
    lastTransitionTime: '2026-03-01T11:59:00Z'
  containerStatuses: []
---
apiVersion: v1
kind: Pod
metadata:
  name: leaving
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
  deletionTimestamp: '2026-03-01T11:59:00Z'
spec:
  nodeName: node-1
  containers:
  - name: main
    image: registry.example:5000/main@sha256:0
status:
  phase: Running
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
      running:
        startedAt: '2026-01-20T12:00:00Z'
    lastState: {}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: idle
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
spec:
  selector:
    matchLabels:
      app: idle
  template:
    metadata:
      labels:
        app: idle
  replicas: 0
status:
  observedGeneration: 1
  replicas: 0
  readyReplicas: 0
  availableReplicas: 0
  conditions:
  - type: Available
    status: 'True'
    reason: MinimumReplicasUnavailable
    message: Deployment does not have minimum availability.
    lastTransitionTime: '2026-03-01T11:00:00Z'
---
apiVersion: v1
kind: Service
metadata:
  name: idle
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  type: ClusterIP
  selector:
    app: idle
status: {}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: idle-x1
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    kubernetes.io/service-name: idle
addressType: IPv4
endpoints: []
ports: []
---
apiVersion: v1
kind: Service
metadata:
  name: leader
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  type: ClusterIP
  selector:
    role: leader
status: {}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: leader-x1
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    kubernetes.io/service-name: leader
addressType: IPv4
endpoints: []
ports: []
---
apiVersion: v1
kind: Service
metadata:
  name: alias
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  type: ExternalName
  selector: {}
status: {}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: later
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  accessModes:
  - ReadWriteOnce
  resources:
    requests:
      storage: 1Gi
  storageClassName: local
status:
  phase: Pending
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: local
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
provisioner: x
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata:
  name: flux-system
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 1m0s
  url: https://git.example.com/x
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'True'
    reason: Succeeded
    message: stored artifact
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  artifact:
    revision: main@sha1:bbb
    lastUpdateTime: '2026-03-01T11:55:00Z'
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: paused
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  managedFields:
  - manager: flux
    operation: Update
    time: '2026-03-01T09:00:00Z'
    fieldsV1:
      f:spec:
        f:suspend: {}
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  suspend: true
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: BuildFailed
    message: old trouble
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: behind
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 2
  managedFields:
  - manager: kustomize-controller
    operation: Apply
    time: '2026-03-01T11:59:00Z'
    fieldsV1:
      f:spec: {}
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: BuildFailed
    message: of an older spec
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: busy
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: Unknown
    reason: Progressing
    message: Reconciliation in progress
    lastTransitionTime: '2026-03-01T11:58:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata:
  name: oci
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 1m0s
  url: https://git.example.com/x
  type: oci
status:
  x: 1
  artifact:
    revision: main@sha1:bbb
    lastUpdateTime: '2026-03-01T11:55:00Z'
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: short
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  secretName: s
  issuerRef:
    name: mesh
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  notAfter: '2026-03-02T00:00:00Z'
  renewalTime: '2026-03-01T16:00:00Z'
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata:
  name: once
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  refreshInterval: 0s
  secretStoreRef:
    name: x
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  refreshTime: '2026-01-20T12:00:00Z'
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: spare
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  hostname: spare
  maintenance: true
status:
  conditions:
  - type: Reachable
    status: 'False'
    reason: TimedOut
    message: no answer within 10 s
    lastTransitionTime: '2026-03-01T11:40:00Z'
  - type: Ready
    status: 'False'
    reason: NotReachable
    message: ''
    lastTransitionTime: '2026-03-01T11:40:00Z'
  observedGeneration: 1
  hasConfiguration: true
  discoverable: false
---
apiVersion: nio.homystack.com/v1alpha1
kind: NixosConfiguration
metadata:
  name: spare
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  machineRef:
    name: spare
  flake: .#spare
status:
  conditions:
  - type: Ready
    status: 'False'
    reason: MachineInMaintenance
    message: the machine is in maintenance
    lastTransitionTime: '2026-03-01T11:40:00Z'
  - type: Stalled
    status: 'False'
    reason: Retrying
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  observedGeneration: 1
---
apiVersion: nio.homystack.com/v1alpha1
kind: NixosConfiguration
metadata:
  name: staged
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  machineRef:
    name: node-9
  flake: .#node-9
status:
  conditions:
  - type: Ready
    status: 'False'
    reason: Staged
    message: waits for its turn
    lastTransitionTime: '2026-03-01T11:40:00Z'
  - type: Stalled
    status: 'False'
    reason: Retrying
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  observedGeneration: 1
---
apiVersion: nico.homystack.com/v1alpha1
kind: KubernetesCluster
metadata:
  name: rolling
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec: {}
status:
  conditions:
  - type: Ready
    status: 'False'
    reason: WaitingForNodes
    message: 1 of 3
    lastTransitionTime: '2026-03-01T11:00:00Z'
  - type: RollingOut
    status: 'True'
    reason: Updating
    message: 2 of 3
    lastTransitionTime: '2026-03-01T10:00:00Z'
  observedGeneration: 1
  phase: Ready
---
apiVersion: nico.homystack.com/v1alpha1
kind: KubernetesCluster
metadata:
  name: stopped
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  paused: true
status:
  conditions:
  - type: Ready
    status: 'False'
    reason: WaitingForMachines
    message: ''
    lastTransitionTime: '2026-03-01T11:00:00Z'
  - type: RollingOut
    status: 'False'
    reason: Paused
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  observedGeneration: 1
  phase: Ready
