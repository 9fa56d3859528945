about: A claim of a class that there is not, and the Pod that waits for it (failure 18).
now: '2026-03-01T12:00:00Z'
issues:
- critical claim-pending PersistentVolumeClaim apps/data
- critical pod-unschedulable Pod apps/db-0 because PersistentVolumeClaim apps/data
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
  storageClassName: fast
status:
  phase: Pending
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: slow
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  annotations:
    storageclass.kubernetes.io/is-default-class: 'true'
provisioner: x
volumeBindingMode: Immediate
---
apiVersion: v1
kind: Pod
metadata:
  name: db-0
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
spec:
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
  - type: PodScheduled
    status: 'False'
    reason: Unschedulable
    message: '0/1 nodes are available: pod has unbound immediate PersistentVolumeClaims.'
    lastTransitionTime: '2026-03-01T11:00:00Z'
  containerStatuses: []
