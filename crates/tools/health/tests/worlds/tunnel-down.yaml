about: The tunnel does not run (failure 4).
now: '2026-03-01T12:00:00Z'
issues:
- critical pod-image-pull Pod network/cloudflared-5d-a
- critical tunnel-down Deployment network/cloudflared because Pod network/cloudflared-5d-a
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
apiVersion: apps/v1
kind: Deployment
metadata:
  name: cloudflared
  namespace: network
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
spec:
  selector:
    matchLabels:
      app: cloudflared
  template:
    metadata:
      labels:
        app: cloudflared
  replicas: 1
status:
  observedGeneration: 1
  replicas: 1
  readyReplicas: 0
  availableReplicas: 0
  conditions:
  - type: Available
    status: 'False'
    reason: MinimumReplicasUnavailable
    message: Deployment does not have minimum availability.
    lastTransitionTime: '2026-03-01T11:00:00Z'
---
apiVersion: v1
kind: Pod
metadata:
  name: cloudflared-5d-a
  namespace: network
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    pod-template-hash: 5d
  ownerReferences:
  - apiVersion: apps/v1
    kind: ReplicaSet
    name: cloudflared-5d
    controller: true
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
        reason: ErrImagePull
        message: not found
    lastState: {}
