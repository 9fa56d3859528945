about: 'Everything as it should be, on Talos: no Pods of etcd.'
now: '2026-03-01T12:00:00Z'
issues: []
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
apiVersion: v1
kind: Namespace
metadata:
  name: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
status:
  phase: Active
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: source-controller
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    app.kubernetes.io/part-of: flux
    app.kubernetes.io/version: v2.8.0
spec:
  selector:
    matchLabels:
      app: source-controller
  template:
    metadata:
      labels:
        app: source-controller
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
  readyReplicas: 1
  availableReplicas: 1
  conditions:
  - type: Available
    status: 'True'
    reason: MinimumReplicasUnavailable
    message: Deployment does not have minimum availability.
    lastTransitionTime: '2026-03-01T11:00:00Z'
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
        app: coredns
  replicas: 2
status:
  observedGeneration: 1
  replicas: 2
  readyReplicas: 2
  availableReplicas: 2
  conditions:
  - type: Available
    status: 'True'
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
endpoints:
- addresses:
  - 10.0.0.9
  conditions:
    ready: true
- addresses:
  - 10.0.0.9
  conditions:
    ready: true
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
  name: coredns-5d-b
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
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: cilium
  namespace: kube-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
spec:
  selector:
    matchLabels:
      app: cilium
  template:
    metadata:
      labels:
        app: cilium
status:
  observedGeneration: 1
  desiredNumberScheduled: 2
  numberReady: 2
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
  name: cluster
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
    status: 'True'
    reason: ReconciliationSucceeded
    message: 'Applied revision: main@sha1:bbb'
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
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
  dependsOn:
  - name: cluster
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'True'
    reason: ReconciliationSucceeded
    message: 'Applied revision: main@sha1:bbb'
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata:
  name: charts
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
apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmChart
metadata:
  name: apps-web
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 1m0s
  url: https://git.example.com/x
  chart: x
  sourceRef:
    kind: HelmRepository
    name: charts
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
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: web
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 1h0m0s
  chart:
    spec:
      chart: web
      version: 1.x
      sourceRef:
        kind: HelmRepository
        name: charts
        namespace: flux-system
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'True'
    reason: UpgradeSucceeded
    message: Helm upgrade succeeded
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  helmChart: flux-system/apps-web
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels: {}
  annotations:
    meta.helm.sh/release-name: web
    meta.helm.sh/release-namespace: apps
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
    ready: true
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
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: web
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  secretName: web-tls
  issuerRef:
    kind: ClusterIssuer
    name: le
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  notAfter: '2026-05-20T00:00:00Z'
  renewalTime: '2026-04-20T00:00:00Z'
---
apiVersion: cert-manager.io/v1
kind: ClusterIssuer
metadata:
  name: le
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec: {}
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
---
apiVersion: external-secrets.io/v1
kind: ClusterSecretStore
metadata:
  name: vault
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  provider:
    vault:
      server: https://vault.example.com
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata:
  name: web
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  refreshInterval: 1h0m0s
  secretStoreRef:
    kind: ClusterSecretStore
    name: vault
  data:
  - {}
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  refreshTime: '2026-03-01T11:30:00Z'
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata:
  name: edge
  namespace: network
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec: {}
status:
  conditions:
  - type: Accepted
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  - type: Programmed
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  listeners:
  - name: https
    attachedRoutes: 0
    conditions:
    - type: ResolvedRefs
      status: 'True'
      reason: ''
      message: ''
      lastTransitionTime: '2026-03-01T10:00:00Z'
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: node-1
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    nico.homystack.com/cluster: prod
spec:
  hostname: node-1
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
apiVersion: nio.homystack.com/v1alpha1
kind: NixosConfiguration
metadata:
  name: node-1
  namespace: default
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    nico.homystack.com/cluster: prod
spec:
  machineRef:
    name: node-1
  flake: .#node-1
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: Applied
    message: ''
    lastTransitionTime: '2026-03-01T11:40:00Z'
  - type: Stalled
    status: 'False'
    reason: Retrying
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  observedGeneration: 1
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
    status: 'True'
    reason: AllReady
    message: ''
    lastTransitionTime: '2026-03-01T11:00:00Z'
  - type: RollingOut
    status: 'False'
    reason: Finished
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  observedGeneration: 1
  phase: Ready
