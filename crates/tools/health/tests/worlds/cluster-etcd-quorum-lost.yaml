about: Two of three control planes are off while a rollout waits. A worker is off too, for its own reasons.
now: '2026-03-01T12:00:00Z'
issues:
- critical cluster-etcd-quorum-lost KubernetesCluster default/home
- critical machine-not-reachable Machine default/cp-2 because KubernetesCluster default/home
- critical machine-not-reachable Machine default/cp-3 because KubernetesCluster default/home
- critical machine-not-reachable Machine default/w-1
server:
  clusters:
  - namespace: default
    cluster: home
    notices: [{level: error, reason: EtcdQuorumLost, what: etcd has lost its quorum, machines: [cp-2, cp-3]}]
---
apiVersion: nico.homystack.com/v1alpha1
kind: KubernetesCluster
metadata:
  name: home
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec: {}
status:
  observedGeneration: 1
  conditions:
  - type: EtcdHealthy
    status: 'False'
    reason: EtcdQuorumLost
    message: 'etcd has lost its quorum: 1 of 3 voting members are healthy'
    lastTransitionTime: '2026-03-01T11:59:50Z'
  - type: RollingOut
    status: 'True'
    reason: ClusterNotHealthy
    message: cp-2 and cp-3 are down
    lastTransitionTime: '2026-03-01T11:50:00Z'
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: cp-2
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    nico.homystack.com/cluster: home
    nico.homystack.com/role: control-plane
spec:
  hostname: cp-2
status:
  observedGeneration: 1
  conditions:
  - type: Reachable
    status: 'False'
    reason: TimedOut
    message: no answer within 10 s
    lastTransitionTime: '2026-03-01T11:58:00Z'
  - type: Ready
    status: 'False'
    reason: NotReachable
    message: no answer within 10 s
    lastTransitionTime: '2026-03-01T11:59:00Z'
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: cp-3
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    nico.homystack.com/cluster: home
    nico.homystack.com/role: control-plane
spec:
  hostname: cp-3
status:
  observedGeneration: 1
  conditions:
  - type: Reachable
    status: 'False'
    reason: TimedOut
    message: no answer within 10 s
    lastTransitionTime: '2026-03-01T11:58:00Z'
  - type: Ready
    status: 'False'
    reason: NotReachable
    message: no answer within 10 s
    lastTransitionTime: '2026-03-01T11:59:00Z'
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: w-1
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    nico.homystack.com/cluster: home
    nico.homystack.com/role: worker
spec:
  hostname: w-1
status:
  observedGeneration: 1
  conditions:
  - type: Reachable
    status: 'False'
    reason: TimedOut
    message: no answer within 10 s
    lastTransitionTime: '2026-03-01T11:58:00Z'
  - type: Ready
    status: 'False'
    reason: NotReachable
    message: no answer within 10 s
    lastTransitionTime: '2026-03-01T11:59:00Z'
