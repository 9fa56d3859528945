about: Volumes of Longhorn in trouble (failure 19).
now: '2026-03-01T12:00:00Z'
issues:
- critical longhorn-volume Volume longhorn-system/v1
- warning longhorn-volume Volume longhorn-system/v2
- warning longhorn-volume Volume longhorn-system/v3
---
apiVersion: longhorn.io/v1beta2
kind: Volume
metadata:
  name: v1
  namespace: longhorn-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec: {}
status:
  conditions:
  - type: Scheduled
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T11:00:00Z'
  state: attached
  robustness: faulted
  kubernetesStatus:
    namespace: apps
    pvcName: data-v1
---
apiVersion: longhorn.io/v1beta2
kind: Volume
metadata:
  name: v2
  namespace: longhorn-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec: {}
status:
  conditions:
  - type: Scheduled
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T11:00:00Z'
  state: attached
  robustness: degraded
  kubernetesStatus:
    namespace: apps
    pvcName: data-v2
  lastDegradedAt: '2026-03-01T11:00:00Z'
---
apiVersion: longhorn.io/v1beta2
kind: Volume
metadata:
  name: v3
  namespace: longhorn-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec: {}
status:
  conditions:
  - type: Scheduled
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T11:00:00Z'
  state: attaching
  robustness: unknown
  kubernetesStatus:
    namespace: apps
    pvcName: data-v3
---
apiVersion: longhorn.io/v1beta2
kind: Volume
metadata:
  name: v4
  namespace: longhorn-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec: {}
status:
  conditions:
  - type: Scheduled
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T11:00:00Z'
  state: attached
  robustness: degraded
  kubernetesStatus:
    namespace: apps
    pvcName: data-v4
  lastDegradedAt: '2026-03-01T11:57:00Z'
---
apiVersion: longhorn.io/v1beta2
kind: Volume
metadata:
  name: v5
  namespace: longhorn-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec: {}
status:
  conditions:
  - type: Scheduled
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T11:00:00Z'
  state: attached
  robustness: healthy
  kubernetesStatus:
    namespace: apps
    pvcName: data-v5
