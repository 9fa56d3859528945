about: 'A rollout restarts two machines: one was silent for a moment, the other takes long.'
now: '2026-03-01T12:00:00Z'
issues:
- warning machine-not-reachable Machine default/node-2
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
    lastTransitionTime: '2026-03-01T11:59:30Z'
  - type: Ready
    status: 'True'
    reason: Available
    message: ''
    lastTransitionTime: '2026-02-01T11:40:00Z'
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
  labels:
    nico.homystack.com/cluster: prod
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
    message: the host is being rebooted into the new kernel
    lastTransitionTime: '2026-03-01T11:57:00Z'
  observedGeneration: 1
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: node-2
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    nico.homystack.com/cluster: prod
spec:
  hostname: node-2
status:
  conditions:
  - type: Reachable
    status: 'False'
    reason: TimedOut
    message: no answer within 10 s
    lastTransitionTime: '2026-03-01T11:57:00Z'
  - type: Ready
    status: 'False'
    reason: NotReachable
    message: ''
    lastTransitionTime: '2026-03-01T11:57:00Z'
  observedGeneration: 1
  hasConfiguration: true
  discoverable: false
---
apiVersion: nio.homystack.com/v1alpha1
kind: NixosConfiguration
metadata:
  name: node-2
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    nico.homystack.com/cluster: prod
  annotations:
    nico.homystack.com/changing-since: '2026-03-01T11:56:00Z'
spec:
  machineRef:
    name: node-2
  flake: .#node-2
status:
  conditions:
  - type: Ready
    status: 'False'
    reason: InProgress
    message: the host is being rebooted into the new kernel
    lastTransitionTime: '2026-03-01T11:57:00Z'
  observedGeneration: 1
