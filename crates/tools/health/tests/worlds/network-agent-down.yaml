about: A network agent that does not run on a Node.
now: '2026-03-01T12:00:00Z'
issues:
- critical pod-out-of-memory Pod kube-system/cilium-b
- warning network-agent-down DaemonSet kube-system/cilium because Pod kube-system/cilium-b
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
kind: DaemonSet
metadata:
  name: cilium
  namespace: kube-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
spec:
  selector:
    matchLabels:
      app: cilium
  template:
    metadata:
      labels:
        app: cilium
status:
  observedGeneration: 1
  desiredNumberScheduled: 2
  numberReady: 1
---
apiVersion: v1
kind: Pod
metadata:
  name: cilium-a
  namespace: kube-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
  ownerReferences:
  - apiVersion: apps/v1
    kind: DaemonSet
    name: cilium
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
  name: cilium-b
  namespace: kube-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
  ownerReferences:
  - apiVersion: apps/v1
    kind: DaemonSet
    name: cilium
    controller: true
spec:
  nodeName: node-2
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
    restartCount: 6
    ready: false
    state:
      waiting:
        reason: CrashLoopBackOff
        message: ''
    lastState:
      terminated:
        reason: OOMKilled
        exitCode: 137
        finishedAt: '2026-03-01T11:59:00Z'
