about: 'A machine that answered a minute ago and did not just now: that is said before NICO is sure.'
now: '2026-03-01T12:00:00Z'
issues:
- warning machine-not-reachable Machine default/node-1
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
