about: 'A bad commit: it does not build, and the cluster stands still.'
now: '2026-03-01T12:00:00Z'
issues:
- critical cluster-not-ready KubernetesCluster default/prod
- critical configuration-failed NixosConfiguration default/prod-node-1 because KubernetesCluster default/prod
server:
  clusters:
  - namespace: default
    cluster: prod
    notices: [{level: error, reason: BuildFailed, what: commit a failed to build for node-1, machines: [node-1]}]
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
  name: prod-node-1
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
    reason: BuildFailed
    message: the system does not build
    lastTransitionTime: '2026-03-01T11:40:00Z'
  - type: Stalled
    status: 'True'
    reason: WaitingForChange
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  observedGeneration: 1
---
apiVersion: nico.homystack.com/v1alpha1
kind: KubernetesCluster
metadata:
  name: prod
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec: {}
status:
  conditions:
  - type: Ready
    status: 'False'
    reason: ConfigurationFailed
    message: node-1 failed
    lastTransitionTime: '2026-03-01T11:00:00Z'
  - type: RollingOut
    status: 'False'
    reason: NodeFailed
    message: node-1 failed at Built
    lastTransitionTime: '2026-03-01T10:00:00Z'
  observedGeneration: 1
  phase: Ready
