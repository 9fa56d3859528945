about: The operator was killed an hour ago, and nothing else is wrong yet.
now: '2026-03-01T12:00:00Z'
issues:
- critical operator-not-running Lease nico-system/nico-operator
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {name: nico-operator, namespace: nico-system, creationTimestamp: '2026-01-20T12:00:00Z'}
spec: {holderIdentity: laptop, leaseDurationSeconds: 15, renewTime: '2026-03-01T11:00:00.000000Z'}
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata: {name: spare, namespace: default, creationTimestamp: '2026-01-20T12:00:00Z', generation: 1}
spec: {ipAddress: 10.0.0.31, maintenance: true}
status: {observedGeneration: 1}
