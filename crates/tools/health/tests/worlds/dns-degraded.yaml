about: No server of the DNS is ready, and sources cannot be fetched for that (failure 33).
now: '2026-03-01T12:00:00Z'
issues:
- critical pod-crash-looping Pod kube-system/coredns-5d-a
- critical dns-degraded Service kube-system/kube-dns because Pod kube-system/coredns-5d-a
- critical source-not-ready GitRepository flux-system/flux-system because Pod kube-system/coredns-5d-a
- critical workload-unavailable Deployment kube-system/coredns because Pod kube-system/coredns-5d-a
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
  name: coredns
  namespace: kube-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
spec:
  selector:
    matchLabels:
      app: coredns
  template:
    metadata:
      labels:
        k8s-app: kube-dns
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
kind: Service
metadata:
  name: kube-dns
  namespace: kube-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  type: ClusterIP
  selector:
    k8s-app: kube-dns
status: {}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: kube-dns-x1
  namespace: kube-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    kubernetes.io/service-name: kube-dns
addressType: IPv4
endpoints: []
ports: []
---
apiVersion: v1
kind: Pod
metadata:
  name: coredns-5d-a
  namespace: kube-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    k8s-app: kube-dns
    pod-template-hash: 5d
  ownerReferences:
  - apiVersion: apps/v1
    kind: ReplicaSet
    name: coredns-5d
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
    restartCount: 6
    ready: false
    state:
      waiting:
        reason: CrashLoopBackOff
        message: ''
    lastState:
      terminated:
        reason: Error
        exitCode: 1
        finishedAt: '2026-03-01T11:59:00Z'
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
    status: 'False'
    reason: GitOperationFailed
    message: 'failed to checkout and determine revision: dial tcp: lookup git.example.com on 10.96.0.10:53: connection
      refused'
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  artifact:
    revision: main@sha1:bbb
    lastUpdateTime: '2026-03-01T11:55:00Z'
