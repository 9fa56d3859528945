about: A controller crashes on and on, unnoticed (failure 6).
now: '2026-03-01T12:00:00Z'
issues:
- critical pod-crash-looping Pod flux-system/flux-operator-7c-x
- critical flux-controller-down Deployment flux-system/flux-operator because Pod flux-system/flux-operator-7c-x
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
  name: flux-operator
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
spec:
  selector:
    matchLabels:
      app: flux-operator
  template:
    metadata:
      labels:
        app: flux-operator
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
  name: flux-operator-7c-x
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    pod-template-hash: 7c
  ownerReferences:
  - apiVersion: apps/v1
    kind: ReplicaSet
    name: flux-operator-7c
    controller: true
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
    restartCount: 1455
    ready: false
    state:
      waiting:
        reason: CrashLoopBackOff
        message: back-off 5m0s
    lastState:
      terminated:
        reason: Error
        exitCode: 2
        finishedAt: '2026-03-01T11:58:00Z'
---
apiVersion: v1
kind: Event
metadata:
  name: flux-operator-7c-x.1
  namespace: flux-system
type: Warning
involvedObject:
  kind: Pod
  namespace: flux-system
  name: flux-operator-7c-x
reason: Unhealthy
message: 'Liveness probe failed: context deadline exceeded'
lastTimestamp: '2026-03-01T11:57:00Z'
