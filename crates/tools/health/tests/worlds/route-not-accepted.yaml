about: A route to a Service that is not there, and one at which no Gateway looks (failure 3).
now: '2026-03-01T12:00:00Z'
issues:
- critical route-not-accepted HTTPRoute apps/unseen
- critical route-not-accepted HTTPRoute apps/web
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: web
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec: {}
status:
  conditions: []
  parents:
  - parentRef:
      name: edge
      namespace: network
    conditions:
    - type: Accepted
      status: 'True'
      reason: ''
      message: ''
      lastTransitionTime: '2026-03-01T10:00:00Z'
    - type: ResolvedRefs
      status: 'False'
      reason: BackendNotFound
      message: Service apps/web not found
      lastTransitionTime: '2026-03-01T10:00:00Z'
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: unseen
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  parentRefs:
  - name: edge
    namespace: network
status:
  parents: []
