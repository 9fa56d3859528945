about: The volume of a claim is gone.
now: '2026-03-01T12:00:00Z'
issues:
- critical claim-lost PersistentVolumeClaim apps/data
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
  phase: Lost
