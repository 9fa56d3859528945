about: A Kustomization that its controller has forgotten, for the controller is down.
now: '2026-03-01T12:00:00Z'
issues:
- critical pod-crash-looping Pod flux-system/kustomize-controller-7c-x
- critical flux-controller-down Deployment flux-system/kustomize-controller because Pod flux-system/kustomize-controller-7c-x
- warning flux-not-progressing Kustomization flux-system/apps because Pod flux-system/kustomize-controller-7c-x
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
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata:
  name: flux-system
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 1m0s
  url: https://git.example.com/x
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'True'
    reason: Succeeded
    message: stored artifact
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  artifact:
    revision: main@sha1:bbb
    lastUpdateTime: '2026-03-01T11:55:00Z'
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: apps
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: Unknown
    reason: Progressing
    message: Reconciliation in progress
    lastTransitionTime: '2026-03-01T10:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kustomize-controller
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    app.kubernetes.io/part-of: flux
    app.kubernetes.io/version: v2.8.0
spec:
  selector:
    matchLabels:
      app: kustomize-controller
  template:
    metadata:
      labels:
        app: kustomize-controller
  replicas: 1
status:
  observedGeneration: 1
  replicas: 1
  readyReplicas: 0
  availableReplicas: 0
  conditions:
  - type: Available
    status: 'False'
    reason: MinimumReplicasUnavailable
    message: Deployment does not have minimum availability.
    lastTransitionTime: '2026-03-01T11:00:00Z'
---
apiVersion: v1
kind: Pod
metadata:
  name: kustomize-controller-7c-x
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    pod-template-hash: 7c
  ownerReferences:
  - apiVersion: apps/v1
    kind: ReplicaSet
    name: kustomize-controller-7c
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
    status: 'False'
    reason: ContainersNotReady
    message: 'containers with unready status: [main]'
    lastTransitionTime: '2026-03-01T11:00:00Z'
  containerStatuses:
  - name: main
    restartCount: 9
    ready: false
    state:
      waiting:
        reason: CrashLoopBackOff
        message: ''
    lastState:
      terminated:
        reason: Error
        exitCode: 1
        finishedAt: '2026-03-01T11:58:00Z'
