about: 'A Pod without a network (failure 10: init containers that wait).'
now: '2026-03-01T12:00:00Z'
issues:
- critical pod-not-starting Pod apps/a
- critical pod-not-starting Pod apps/b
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
  name: a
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
        reason: ContainerCreating
        message: ''
    lastState: {}
---
apiVersion: v1
kind: Event
metadata:
  name: a.1
  namespace: apps
type: Warning
involvedObject:
  kind: Pod
  namespace: apps
  name: a
reason: FailedCreatePodSandBox
message: 'plugin type="cilium-cni" failed (add): unable to connect'
lastTimestamp: '2026-03-01T11:57:00Z'
---
apiVersion: v1
kind: Pod
metadata:
  name: b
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
  containerStatuses: []
  initContainerStatuses:
  - name: wait
    restartCount: 0
    state:
      running:
        startedAt: '2026-01-20T12:00:00Z'
    lastState: {}
