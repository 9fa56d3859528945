about: 'A machine is off: its Node is silent, and its Pods are unknown (failures 7, 35).'
now: '2026-03-01T12:00:00Z'
issues:
- critical machine-not-reachable Machine default/node-1
- critical node-not-ready Node node-1 because Machine default/node-1
- critical pod-unknown Pod apps/web-6b7-x because Machine default/node-1
- critical configuration-failed NixosConfiguration default/node-1 because Machine default/node-1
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
    status: Unknown
    reason: NodeStatusUnknown
    message: Kubelet stopped posting node status.
    lastTransitionTime: '2026-03-01T10:00:00Z'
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
apiVersion: v1
kind: Pod
metadata:
  name: web-6b7-x
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    pod-template-hash: 6b7
  ownerReferences:
  - apiVersion: apps/v1
    kind: ReplicaSet
    name: web-6b7
    controller: true
spec:
  nodeName: node-1
  containers:
  - name: main
    image: registry.example:5000/main@sha256:0
status:
  phase: Unknown
  startTime: '2026-01-20T12:00:00Z'
  conditions:
  - type: Ready
    status: 'False'
    reason: ContainersNotReady
    message: 'containers with unready status: [main]'
    lastTransitionTime: '2026-03-01T10:00:00Z'
  containerStatuses:
  - name: main
    restartCount: 0
    ready: false
    state:
      running:
        startedAt: '2026-01-20T12:00:00Z'
    lastState: {}
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: node-1
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    nico.homystack.com/cluster: prod
spec:
  hostname: node-1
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
  name: node-1
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    nico.homystack.com/cluster: prod
spec:
  machineRef:
    name: node-1
  flake: .#node-1
status:
  conditions:
  - type: Ready
    status: 'False'
    reason: MachineNotReachable
    message: no session can be opened
    lastTransitionTime: '2026-03-01T11:40:00Z'
  - type: Stalled
    status: 'True'
    reason: WaitingForChange
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  observedGeneration: 1
