about: 'Machines that are not reached: one of a cluster, and a spare one.'
now: '2026-03-01T12:00:00Z'
issues:
- critical machine-not-reachable Machine default/node-1
- warning machine-not-reachable Machine default/spare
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
kind: Machine
metadata:
  name: spare
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  hostname: spare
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
  hasConfiguration: false
  discoverable: false
