about: A claim that names no class, and no class is the default one.
now: '2026-03-01T12:00:00Z'
issues:
- critical claim-pending PersistentVolumeClaim apps/data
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
  phase: Pending
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: slow
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
provisioner: x
volumeBindingMode: Immediate
