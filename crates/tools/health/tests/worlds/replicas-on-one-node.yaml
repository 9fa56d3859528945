about: Both copies of the DNS are on one Node (failure 7).
now: '2026-03-01T12:00:00Z'
issues:
- warning replicas-on-one-node Deployment kube-system/coredns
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
kind: Node
metadata:
  name: node-2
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
  name: coredns
  namespace: kube-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
spec:
  selector:
    matchLabels:
      app: coredns
  template:
    metadata:
      labels:
        app: coredns
  replicas: 2
status:
  observedGeneration: 1
  replicas: 2
  readyReplicas: 2
  availableReplicas: 2
  conditions:
  - type: Available
    status: 'True'
    reason: MinimumReplicasUnavailable
    message: Deployment does not have minimum availability.
    lastTransitionTime: '2026-03-01T11:00:00Z'
---
apiVersion: v1
kind: Pod
metadata:
  name: coredns-5d-a
  namespace: kube-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    pod-template-hash: 5d
  ownerReferences:
  - apiVersion: apps/v1
    kind: ReplicaSet
    name: coredns-5d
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
---
apiVersion: v1
kind: Pod
metadata:
  name: coredns-5d-b
  namespace: kube-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    pod-template-hash: 5d
  ownerReferences:
  - apiVersion: apps/v1
    kind: ReplicaSet
    name: coredns-5d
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
