about: A Job that failed, one that was made good by a later one, and an old one.
now: '2026-03-01T12:00:00Z'
issues:
- warning job-failed Job apps/backup-2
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
apiVersion: batch/v1
kind: Job
metadata:
  name: backup-2
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  ownerReferences:
  - apiVersion: apps/v1
    kind: CronJob
    name: backup
    controller: true
spec: {}
status:
  failed: 1
  conditions:
  - type: Failed
    status: 'True'
    reason: BackoffLimitExceeded
    message: Job has reached the specified backoff limit
    lastTransitionTime: '2026-03-01T10:00:00Z'
---
apiVersion: batch/v1
kind: Job
metadata:
  name: sync-1
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  ownerReferences:
  - apiVersion: apps/v1
    kind: CronJob
    name: sync
    controller: true
spec: {}
status:
  failed: 1
  conditions:
  - type: Failed
    status: 'True'
    reason: BackoffLimitExceeded
    message: Job has reached the specified backoff limit
    lastTransitionTime: '2026-03-01T09:00:00Z'
---
apiVersion: batch/v1
kind: Job
metadata:
  name: sync-2
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  ownerReferences:
  - apiVersion: apps/v1
    kind: CronJob
    name: sync
    controller: true
spec: {}
status:
  succeeded: 1
  completionTime: '2026-03-01T11:00:00Z'
  conditions:
  - type: Complete
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
---
apiVersion: batch/v1
kind: Job
metadata:
  name: old-1
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  ownerReferences:
  - apiVersion: apps/v1
    kind: CronJob
    name: old
    controller: true
spec: {}
status:
  failed: 1
  conditions:
  - type: Failed
    status: 'True'
    reason: BackoffLimitExceeded
    message: Job has reached the specified backoff limit
    lastTransitionTime: '2026-02-24T12:00:00Z'
