about: 'The operator does not run: nobody has looked at a changed Machine.'
now: '2026-03-01T12:00:00Z'
issues:
- critical nico-not-followed Machine default/node-1
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: node-1
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 2
  managedFields:
  - manager: kubectl
    operation: Update
    time: '2026-03-01T11:00:00Z'
    fieldsV1:
      f:spec: {}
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
