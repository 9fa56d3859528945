about: A configuration that is tried again by itself.
now: '2026-03-01T12:00:00Z'
issues:
- warning configuration-failed NixosConfiguration default/node-1
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: node-1
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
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
spec:
  machineRef:
    name: node-1
  flake: .#node-1
status:
  conditions:
  - type: Ready
    status: 'False'
    reason: GitUnreachable
    message: the Git server did not answer
    lastTransitionTime: '2026-03-01T11:40:00Z'
  - type: Stalled
    status: 'False'
    reason: Retrying
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  observedGeneration: 1
