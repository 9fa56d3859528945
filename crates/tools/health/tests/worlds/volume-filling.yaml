about: Volumes that fill up, one in inodes, as the kubelets say (failure 18).
now: '2026-03-01T12:00:00Z'
issues:
- critical volume-filling PersistentVolumeClaim monitoring/prometheus
- warning volume-filling PersistentVolumeClaim apps/mail
volumes:
  apps/mail: [10, 100, 85, 100]
  apps/roomy: [79, 100, 10, 100]
  monitoring/prometheus: [102005473280, 107374182400, 10, 1000]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: prometheus
  namespace: monitoring
  creationTimestamp: '2026-01-20T12:00:00Z'
spec:
  storageClassName: fast
status:
  phase: Bound
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: mail
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
spec:
  storageClassName: fast
status:
  phase: Bound
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: roomy
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
spec:
  storageClassName: fast
status:
  phase: Bound
