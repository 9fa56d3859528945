about: A machine left its cluster and answers, but still has containers.
now: '2026-03-01T12:00:00Z'
issues:
- warning machine-needs-cleanup Machine default/w-1
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: w-1
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  hostname: w-1
status:
  observedGeneration: 1
  conditions:
  - type: Reachable
    status: 'True'
    reason: Connected
    message: ''
    lastTransitionTime: '2026-01-20T12:00:00Z'
  - type: Ready
    status: 'False'
    reason: ClusterRemains
    message: processes of containers (4), /var/lib/kubelet
    lastTransitionTime: '2026-03-01T11:00:00Z'
