about: A Service whose Pods are ready for nobody (failure 33).
now: '2026-03-01T12:00:00Z'
issues:
- critical pod-not-ready Pod apps/web-6b7-x
- warning service-without-endpoints Service apps/web because Pod apps/web-6b7-x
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
kind: Service
metadata:
  name: web
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  type: ClusterIP
  selector:
    app: web
status: {}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: web-x1
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    kubernetes.io/service-name: web
addressType: IPv4
endpoints:
- addresses:
  - 10.0.0.9
  conditions:
    ready: false
ports: []
---
apiVersion: v1
kind: Pod
metadata:
  name: web-6b7-x
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    app: web
    pod-template-hash: 6b7
  ownerReferences:
  - apiVersion: apps/v1
    kind: ReplicaSet
    name: web-6b7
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
    lastTransitionTime: '2026-03-01T11:40:00Z'
  containerStatuses:
  - name: main
    restartCount: 0
    ready: false
    state:
      running:
        startedAt: '2026-01-20T12:00:00Z'
    lastState: {}
