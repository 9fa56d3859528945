about: 'A new commit is being applied: what waits for its turn is healthy.'
now: '2026-03-01T12:00:00Z'
issues: []
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata:
  name: flux-system
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 1m0s
  url: https://git.example.com/x
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'True'
    reason: Succeeded
    message: stored artifact
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  artifact:
    revision: main@sha1:bbb
    lastUpdateTime: '2026-03-01T11:55:00Z'
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: infra
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 1h
  timeout: 5m
  path: ./infra
  prune: true
  sourceRef:
    kind: GitRepository
    name: flux-system
status:
  observedGeneration: 1
  lastAppliedRevision: main@sha1:aaa
  conditions:
  - type: Ready
    status: 'Unknown'
    reason: Progressing
    message: 'Running health checks for revision main@sha1:bbb with a timeout of 5m0s'
    lastTransitionTime: '2026-03-01T11:59:00Z'
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: databases
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 1h
  timeout: 5m
  path: ./databases
  prune: true
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  lastAppliedRevision: main@sha1:aaa
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:59:00Z'
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: secrets
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 1h
  timeout: 5m
  path: ./secrets
  prune: true
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  lastAppliedRevision: main@sha1:aaa
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:59:00Z'
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: apps
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 1h
  timeout: 5m
  path: ./apps
  prune: true
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: databases
  - name: secrets
status:
  observedGeneration: 1
  lastAppliedRevision: main@sha1:aaa
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/databases' is not ready
    lastTransitionTime: '2026-03-01T11:59:00Z'
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: storage
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 1h
  timeout: 5m
  path: ./storage
  prune: true
  sourceRef:
    kind: GitRepository
    name: flux-system
status:
  observedGeneration: 1
  lastAppliedRevision: main@sha1:aaa
  conditions:
  - type: Ready
    status: 'True'
    reason: ReconciliationSucceeded
    message: 'Applied revision: main@sha1:bbb'
    lastTransitionTime: '2026-03-01T11:59:50Z'
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: backups
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 1h
  timeout: 5m
  path: ./backups
  prune: true
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: storage
status:
  observedGeneration: 1
  lastAppliedRevision: main@sha1:aaa
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/storage' is not ready
    lastTransitionTime: '2026-03-01T11:59:00Z'
