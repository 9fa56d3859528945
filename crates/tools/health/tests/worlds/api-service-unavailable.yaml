about: An extension of the API is away, and a Namespace cannot be removed for that.
now: '2026-03-01T12:00:00Z'
issues:
- critical api-service-unavailable APIService v1beta1.metrics.k8s.io
- warning stuck-terminating Namespace old because APIService v1beta1.metrics.k8s.io
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata:
  name: v1beta1.metrics.k8s.io
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  service:
    name: metrics-server
    namespace: kube-system
status:
  conditions:
  - type: Available
    status: 'False'
    reason: MissingEndpoints
    message: endpoints for service/metrics-server in "kube-system" have no addresses
    lastTransitionTime: '2026-03-01T10:00:00Z'
---
apiVersion: v1
kind: Namespace
metadata:
  name: old
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  deletionTimestamp: '2026-03-01T09:00:00Z'
spec:
  finalizers:
  - kubernetes
status:
  phase: Terminating
  conditions:
  - type: NamespaceDeletionDiscoveryFailure
    status: 'True'
    reason: DiscoveryFailed
    message: 'Discovery failed for some groups: metrics.k8s.io/v1beta1'
    lastTransitionTime: '2026-03-01T10:00:00Z'
