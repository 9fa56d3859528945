about: A volume that is attached to another Node (failure 17).
now: '2026-03-01T12:00:00Z'
issues:
- critical volume-in-use-elsewhere Pod apps/db-5d-b
- warning workload-unavailable Deployment apps/db because Pod apps/db-5d-b
---
apiVersion: v1
kind: Node
metadata:
  name: node-1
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
apiVersion: apps/v1
kind: Deployment
metadata:
  name: db
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
spec:
  selector:
    matchLabels:
      app: db
  template:
    metadata:
      labels:
        app: db
  replicas: 2
status:
  observedGeneration: 1
  replicas: 2
  readyReplicas: 1
  availableReplicas: 1
  conditions:
  - type: Available
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  - type: Progressing
    status: 'False'
    reason: ProgressDeadlineExceeded
    message: ReplicaSet "db-5d" has timed out progressing.
    lastTransitionTime: '2026-03-01T10:00:00Z'
---
apiVersion: v1
kind: Pod
metadata:
  name: db-5c-a
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    pod-template-hash: 5c
  ownerReferences:
  - apiVersion: apps/v1
    kind: ReplicaSet
    name: db-5c
    controller: true
spec:
  nodeName: node-1
  containers:
  - name: main
    image: registry.example:5000/main@sha256:0
  volumes:
  - name: d
    persistentVolumeClaim:
      claimName: data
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
  name: db-5d-b
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    pod-template-hash: 5d
  ownerReferences:
  - apiVersion: apps/v1
    kind: ReplicaSet
    name: db-5d
    controller: true
spec:
  nodeName: node-2
  containers:
  - name: main
    image: registry.example:5000/main@sha256:0
  volumes:
  - name: d
    persistentVolumeClaim:
      claimName: data
status:
  phase: Pending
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
      waiting:
        reason: ContainerCreating
        message: ''
    lastState: {}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  accessModes:
  - ReadWriteOnce
  resources:
    requests:
      storage: 1Gi
status:
  phase: Bound
---
apiVersion: v1
kind: Event
metadata:
  name: db-5d-b.1
  namespace: apps
type: Warning
involvedObject:
  kind: Pod
  namespace: apps
  name: db-5d-b
reason: FailedAttachVolume
message: Multi-Attach error for volume "pvc-1" Volume is already used by pod(s) db-5c-a
lastTimestamp: '2026-03-01T11:57:00Z'
