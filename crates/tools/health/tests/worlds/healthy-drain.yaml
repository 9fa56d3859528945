about: A Node that NICO drains for a rollout, with Pods that leave and Pods that stay on it.
now: '2026-03-01T12:00:00Z'
issues: []
---
apiVersion: v1
kind: Node
metadata:
  name: node-1
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  annotations:
    nico.homystack.com/cordoned: 'true'
    nico.homystack.com/draining-since: '2026-03-01T11:10:00Z'
spec:
  unschedulable: true
  taints:
  - key: node.kubernetes.io/unschedulable
    effect: NoSchedule
    timeAdded: '2026-03-01T11:10:00Z'
status:
  conditions:
  - type: MemoryPressure
    status: 'False'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  - type: Ready
    status: 'True'
    reason: KubeletReady
    message: kubelet is posting ready status
    lastTransitionTime: '2026-01-30T12:00:00Z'
  nodeInfo:
    kubeletVersion: v1.36.1
    osImage: Talos (v1.12.0)
    bootID: b
---
apiVersion: v1
kind: Node
metadata:
  name: node-2
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec: {}
status:
  conditions:
  - type: MemoryPressure
    status: 'False'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  - type: Ready
    status: 'True'
    reason: KubeletReady
    message: kubelet is posting ready status
    lastTransitionTime: '2026-01-30T12:00:00Z'
  nodeInfo:
    kubeletVersion: v1.36.1
    osImage: Talos (v1.12.0)
    bootID: b
---
apiVersion: v1
kind: Node
metadata:
  name: node-3
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  unschedulable: true
  taints:
  - key: node.kubernetes.io/unschedulable
    effect: NoSchedule
    timeAdded: '2026-02-27T12:00:00Z'
status:
  conditions:
  - type: MemoryPressure
    status: 'False'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  - type: Ready
    status: 'True'
    reason: KubeletReady
    message: kubelet is posting ready status
    lastTransitionTime: '2026-01-30T12:00:00Z'
  nodeInfo:
    kubeletVersion: v1.36.1
    osImage: Talos (v1.12.0)
    bootID: b
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: node-3
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  hostname: node-3
  maintenance: true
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
apiVersion: v1
kind: Pod
metadata:
  name: web-6b7-x
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    pod-template-hash: 6b7
  ownerReferences:
  - apiVersion: apps/v1
    kind: ReplicaSet
    name: web-6b7
    controller: true
  deletionTimestamp: '2026-03-01T12:00:00Z'
spec:
  nodeName: node-1
  containers:
  - name: main
    image: registry.example:5000/main@sha256:0
status:
  phase: Running
  startTime: '2026-01-20T12:00:00Z'
  conditions:
  - type: Ready
    status: 'False'
    reason: ContainersNotReady
    message: 'containers with unready status: [main]'
    lastTransitionTime: '2026-03-01T11:00:00Z'
  containerStatuses:
  - name: main
    restartCount: 0
    ready: false
    state:
      running:
        startedAt: '2026-01-20T12:00:00Z'
    lastState: {}
---
apiVersion: v1
kind: Pod
metadata:
  name: web-6b7-y
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    pod-template-hash: 6b7
  ownerReferences:
  - apiVersion: apps/v1
    kind: ReplicaSet
    name: web-6b7
    controller: true
spec:
  nodeName: node-2
  containers:
  - name: main
    image: registry.example:5000/main@sha256:0
status:
  phase: Running
  startTime: '2026-01-20T12:00:00Z'
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T11:00:00Z'
  containerStatuses:
  - name: main
    restartCount: 0
    ready: true
    state:
      running:
        startedAt: '2026-01-20T12:00:00Z'
    lastState: {}
---
apiVersion: v1
kind: Pod
metadata:
  name: agent-1
  namespace: kube-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
  ownerReferences:
  - apiVersion: apps/v1
    kind: DaemonSet
    name: cilium
    controller: true
spec:
  nodeName: node-1
  containers:
  - name: main
    image: registry.example:5000/main@sha256:0
status:
  phase: Running
  startTime: '2026-01-20T12:00:00Z'
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T11:00:00Z'
  containerStatuses:
  - name: main
    restartCount: 0
    ready: true
    state:
      running:
        startedAt: '2026-01-20T12:00:00Z'
    lastState: {}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
spec:
  selector:
    matchLabels:
      app: web
  template:
    metadata:
      labels:
        app: web
  replicas: 1
status:
  observedGeneration: 1
  replicas: 1
  readyReplicas: 1
  availableReplicas: 1
  conditions:
  - type: Available
    status: 'True'
    reason: MinimumReplicasUnavailable
    message: Deployment does not have minimum availability.
    lastTransitionTime: '2026-03-01T11:00:00Z'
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
    reason: WaitingForNodes
    message: ''
    lastTransitionTime: '2026-03-01T11:00:00Z'
  - type: RollingOut
    status: 'True'
    reason: Updating
    message: 1 of 3
    lastTransitionTime: '2026-03-01T10:00:00Z'
  observedGeneration: 1
  phase: Ready
