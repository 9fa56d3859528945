about: A policy engine crashes; its webhook blocks a Kustomization (failure 27).
now: '2026-03-01T12:00:00Z'
issues:
- critical pod-crash-looping Pod policy/engine-5d-a
- critical webhook-without-backend ValidatingWebhookConfiguration policy because Pod policy/engine-5d-a
- warning service-without-endpoints Service policy/engine because Pod policy/engine-5d-a
- critical webhook-call-failed Kustomization flux-system/apps because Pod policy/engine-5d-a
- critical workload-unavailable Deployment policy/engine because Pod policy/engine-5d-a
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
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: policy
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
webhooks:
- name: validate.policy.example
  failurePolicy: Fail
  clientConfig:
    service:
      name: engine
      namespace: policy
---
apiVersion: v1
kind: Service
metadata:
  name: engine
  namespace: policy
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  type: ClusterIP
  selector:
    app: engine
status: {}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: engine-x1
  namespace: policy
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    kubernetes.io/service-name: engine
addressType: IPv4
endpoints:
- addresses:
  - 10.0.0.9
  conditions:
    ready: false
ports: []
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: engine
  namespace: policy
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
spec:
  selector:
    matchLabels:
      app: engine
  template:
    metadata:
      labels:
        app: engine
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
  name: engine-5d-a
  namespace: policy
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    app: engine
    pod-template-hash: 5d
  ownerReferences:
  - apiVersion: apps/v1
    kind: ReplicaSet
    name: engine-5d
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
        message: back-off 5m0s
    lastState:
      terminated:
        reason: Error
        exitCode: 1
        finishedAt: '2026-03-01T11:58:00Z'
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
    status: 'False'
    reason: ReconciliationFailed
    message: 'Deployment/apps/web dry-run failed: Internal error occurred: failed calling webhook "validate.policy.example":
      failed to call webhook: Post "https://engine.policy.svc:443/validate?timeout=10s": connect: connection refused'
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
