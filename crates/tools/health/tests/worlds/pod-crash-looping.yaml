about: Containers that end again and again, a sidecar among them (failure 6).
now: '2026-03-01T12:00:00Z'
issues:
- critical pod-crash-looping Pod apps/a
- critical pod-crash-looping Pod apps/b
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
  phase: Running
  startTime: '2026-01-20T12:00:00Z'
  conditions:
  - type: Ready
    status: 'False'
    reason: ContainersNotReady
    message: 'containers with unready status: [main]'
    lastTransitionTime: '2026-03-01T11:55:00Z'
  containerStatuses:
  - name: main
    restartCount: 3
    ready: false
    state:
      waiting:
        reason: CrashLoopBackOff
        message: ''
    lastState:
      terminated:
        reason: Error
        exitCode: 1
        finishedAt: '2026-03-01T11:59:00Z'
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
  phase: Running
  startTime: '2026-01-20T12:00:00Z'
  conditions:
  - type: Ready
    status: 'False'
    reason: ContainersNotReady
    message: 'containers with unready status: [main]'
    lastTransitionTime: '2026-03-01T11:59:00Z'
  containerStatuses:
  - name: main
    restartCount: 0
    ready: false
    state:
      waiting:
        reason: PodInitializing
        message: ''
    lastState: {}
  initContainerStatuses:
  - name: proxy
    restartCount: 6
    ready: false
    state:
      waiting:
        reason: CrashLoopBackOff
        message: ''
    lastState: {}
---
apiVersion: v1
kind: Pod
metadata:
  name: young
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
    status: 'False'
    reason: ContainersNotReady
    message: 'containers with unready status: [main]'
    lastTransitionTime: '2026-03-01T11:59:00Z'
  containerStatuses:
  - name: main
    restartCount: 2
    ready: false
    state:
      waiting:
        reason: CrashLoopBackOff
        message: ''
    lastState: {}
