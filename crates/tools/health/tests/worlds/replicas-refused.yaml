about: Pod security refuses the Pods (failure 31).
now: '2026-03-01T12:00:00Z'
issues:
- critical replicas-refused Deployment apps/web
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
  readyReplicas: 0
  availableReplicas: 0
  conditions:
  - type: Available
    status: 'False'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  - type: ReplicaFailure
    status: 'True'
    reason: FailedCreate
    message: 'pods "web-6b7-" is forbidden: violates PodSecurity "baseline:latest": privileged'
    lastTransitionTime: '2026-03-01T10:00:00Z'
