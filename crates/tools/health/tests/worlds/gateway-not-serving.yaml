about: A Gateway that is accepted and does not serve, for a Secret that is missing (failure 3).
now: '2026-03-01T12:00:00Z'
issues:
- critical gateway-not-serving Gateway network/edge
- critical route-not-accepted HTTPRoute apps/web because Gateway network/edge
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
    status: 'False'
    reason: Invalid
    message: listener https is invalid
    lastTransitionTime: '2026-03-01T10:00:00Z'
  listeners:
  - name: https
    attachedRoutes: 0
    conditions:
    - type: ResolvedRefs
      status: 'False'
      reason: InvalidCertificateRef
      message: Secret network/edge-tls does not exist
      lastTransitionTime: '2026-03-01T10:00:00Z'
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
      status: 'False'
      reason: NoReadyListeners
      message: no listener is ready
      lastTransitionTime: '2026-03-01T10:00:00Z'
