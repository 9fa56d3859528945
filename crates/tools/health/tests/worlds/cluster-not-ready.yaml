about: A cluster that is not Ready, and rollouts that wait.
now: '2026-03-01T12:00:00Z'
issues:
- critical cluster-not-ready KubernetesCluster default/down
- warning cluster-not-ready KubernetesCluster default/waits
server:
  clusters:
  - namespace: default
    cluster: waits
    notices: [{level: warning, reason: DrainBlocked, what: the drain of node-1 is blocked}]
---
apiVersion: nico.homystack.com/v1alpha1
kind: KubernetesCluster
metadata:
  name: down
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec: {}
status:
  conditions:
  - type: Ready
    status: 'False'
    reason: ClusterUnreachable
    message: the API of the new cluster cannot be reached
    lastTransitionTime: '2026-03-01T11:00:00Z'
  - type: RollingOut
    status: 'False'
    reason: Finished
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  observedGeneration: 1
  phase: Ready
---
apiVersion: nico.homystack.com/v1alpha1
kind: KubernetesCluster
metadata:
  name: waits
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec: {}
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: AllReady
    message: ''
    lastTransitionTime: '2026-03-01T11:00:00Z'
  - type: RollingOut
    status: 'True'
    reason: DrainBlocked
    message: Pods of node-1 cannot be moved
    lastTransitionTime: '2026-03-01T10:00:00Z'
  observedGeneration: 1
  phase: Ready
