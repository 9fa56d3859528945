about: Controllers of two versions (failure 36).
now: '2026-03-01T12:00:00Z'
issues:
- warning flux-version-skew Flux controllers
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
  name: helm-controller
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  labels:
    app.kubernetes.io/part-of: flux
    app.kubernetes.io/version: v2.7.5
spec:
  selector:
    matchLabels:
      app: helm-controller
  template:
    metadata:
      labels:
        app: helm-controller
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
