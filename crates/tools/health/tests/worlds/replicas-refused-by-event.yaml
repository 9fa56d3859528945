about: Pod security refuses the Pods of a StatefulSet, which only an Event tells (failure 31).
now: '2026-03-01T12:00:00Z'
issues:
- critical replicas-refused StatefulSet apps/db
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
apiVersion: apps/v1
kind: StatefulSet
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
  replicas: 1
status:
  observedGeneration: 1
  replicas: 1
  readyReplicas: 0
---
apiVersion: v1
kind: Event
metadata:
  name: db.1
  namespace: apps
type: Warning
involvedObject:
  kind: StatefulSet
  namespace: apps
  name: db
reason: FailedCreate
message: 'create Pod db-0 in StatefulSet db failed error: pods "db-0" is forbidden: violates PodSecurity "baseline:latest":
  hostPath'
lastTimestamp: '2026-03-01T11:57:00Z'
