about: A Pod that came up without its second network (failure 20).
now: '2026-03-01T12:00:00Z'
issues:
- critical network-not-attached Pod apps/storage-0
- critical network-not-attached Pod apps/storage-2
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
  name: storage-0
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
  annotations:
    k8s.v1.cni.cncf.io/networks: '[{"name": "fast", "namespace": "network"}]'
    k8s.v1.cni.cncf.io/network-status: '[{"name": "cilium"}]'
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
  name: storage-1
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
  annotations:
    k8s.v1.cni.cncf.io/networks: network/fast@net1
    k8s.v1.cni.cncf.io/network-status: '[{"name": "cilium"}, {"name": "network/fast"}]'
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
  name: storage-2
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
  annotations:
    k8s.v1.cni.cncf.io/networks: 'network/fast@net1'
    k8s.v1.cni.cncf.io/network-status: '[{"name": "cilium"}, {"name": "network/faster"}]'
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
