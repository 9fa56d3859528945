about: Two rollouts that stopped. Only one was stopped by the machine that is away.
now: '2026-03-01T12:00:00Z'
issues:
- critical machine-not-reachable Machine default/b-2
- critical cluster-not-ready KubernetesCluster default/machine-away because Machine default/b-2
- critical cluster-not-ready KubernetesCluster default/bad-commit
- critical machine-not-reachable Machine default/a-2
server:
  clusters:
  - namespace: default
    cluster: bad-commit
    notices: [{level: error, reason: RolledBack, what: commit a failed to activate on a-1, machines: [a-1]}]
  - namespace: default
    cluster: machine-away
    notices: [{level: error, reason: NodeFailed, what: commit a failed the health check on b-2, machines: [b-2]}]
---
apiVersion: nico.homystack.com/v1alpha1
kind: KubernetesCluster
metadata:
  name: bad-commit
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec: {}
status:
  conditions:
  - type: Ready
    status: 'False'
    reason: NodeFailed
    message: 'a-2 leaves and loses its configuration; switch-to-configuration ended with status 1 on a-1'
    lastTransitionTime: '2026-03-01T11:00:00Z'
  - type: RollingOut
    status: 'False'
    reason: NodeFailed
    message: 'a-2 leaves and loses its configuration; switch-to-configuration ended with status 1 on a-1'
    lastTransitionTime: '2026-03-01T11:00:00Z'
  observedGeneration: 1
  phase: Failed
  rollout:
    failed: [a-1]
---
apiVersion: nico.homystack.com/v1alpha1
kind: KubernetesCluster
metadata:
  name: machine-away
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec: {}
status:
  conditions:
  - type: Ready
    status: 'False'
    reason: NodeFailed
    message: 'b-1 runs the wanted revision; port 22 refused the connection'
    lastTransitionTime: '2026-03-01T11:00:00Z'
  - type: RollingOut
    status: 'False'
    reason: NodeFailed
    message: 'b-1 runs the wanted revision; port 22 refused the connection'
    lastTransitionTime: '2026-03-01T11:00:00Z'
  observedGeneration: 1
  phase: Failed
  rollout:
    failed: [b-2]
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: a-1
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    nico.homystack.com/cluster: bad-commit
spec:
  hostname: a-1
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: Available
    message: ''
    lastTransitionTime: '2026-03-01T09:00:00Z'
  observedGeneration: 1
  hasConfiguration: true
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: a-2
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    nico.homystack.com/cluster: bad-commit
spec:
  hostname: a-2
status:
  conditions:
  - type: Reachable
    status: 'False'
    reason: ConnectionRefused
    message: port 22 refused the connection
    lastTransitionTime: '2026-03-01T11:40:00Z'
  - type: Ready
    status: 'False'
    reason: NotReachable
    message: ''
    lastTransitionTime: '2026-03-01T11:40:00Z'
  observedGeneration: 1
  hasConfiguration: true
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: b-1
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    nico.homystack.com/cluster: machine-away
spec:
  hostname: b-1
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: Available
    message: ''
    lastTransitionTime: '2026-03-01T09:00:00Z'
  observedGeneration: 1
  hasConfiguration: true
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: b-2
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    nico.homystack.com/cluster: machine-away
spec:
  hostname: b-2
status:
  conditions:
  - type: Reachable
    status: 'False'
    reason: ConnectionRefused
    message: port 22 refused the connection
    lastTransitionTime: '2026-03-01T11:40:00Z'
  - type: Ready
    status: 'False'
    reason: NotReachable
    message: ''
    lastTransitionTime: '2026-03-01T11:40:00Z'
  observedGeneration: 1
  hasConfiguration: true
