about: 'A rollout restarts a machine: that is known, and no outage.'
now: '2026-03-01T12:00:00Z'
issues:
- warning node-not-ready Node node-1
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
    status: 'False'
    reason: KubeletNotReady
    message: container runtime is down
    lastTransitionTime: '2026-03-01T11:57:00Z'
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
    status: 'True'
    reason: Connected
    message: ''
    lastTransitionTime: '2026-03-01T11:40:00Z'
  - type: Ready
    status: 'True'
    reason: Available
    message: ''
    lastTransitionTime: '2026-03-01T11:40:00Z'
  observedGeneration: 1
  hasConfiguration: true
  discoverable: true
---
apiVersion: nio.homystack.com/v1alpha1
kind: NixosConfiguration
metadata:
  name: node-1
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  annotations:
    nico.homystack.com/changing-since: '2026-03-01T11:56:00Z'
spec:
  machineRef:
    name: node-1
  flake: .#node-1
status:
  conditions:
  - type: Ready
    status: 'False'
    reason: InProgress
    message: activating
    lastTransitionTime: '2026-03-01T11:40:00Z'
  - type: Stalled
    status: 'False'
    reason: Retrying
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  observedGeneration: 1
