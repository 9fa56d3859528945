about: Forty Kustomizations wait for one, some of them for each other (failure 16).
now: '2026-03-01T12:00:00Z'
issues:
- critical decryption-failed Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-00 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-01 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-02 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-03 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-04 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-05 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-06 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-07 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-08 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-09 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-10 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-11 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-12 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-13 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-14 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-15 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-16 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-17 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-18 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-19 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-20 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-21 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-22 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-23 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-24 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-25 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-26 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-27 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-28 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-29 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-30 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-31 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-32 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-33 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-34 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-35 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-36 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-37 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-38 because Kustomization flux-system/infra
- critical dependency-not-ready Kustomization flux-system/app-39 because Kustomization flux-system/infra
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
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: BuildFailed
    message: 'failed to decrypt: no identity matched'
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-00
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-01
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-02
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-03
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-04
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-05
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-06
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-07
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-08
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-09
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-10
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-11
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-12
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-13
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-14
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-15
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-16
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-17
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-18
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-19
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: infra
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/infra' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-20
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: app-00
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/app-00' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-21
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: app-01
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/app-01' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-22
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: app-02
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/app-02' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-23
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: app-03
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/app-03' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-24
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: app-04
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/app-04' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-25
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: app-05
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/app-05' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-26
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: app-06
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/app-06' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-27
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: app-07
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/app-07' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-28
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: app-08
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/app-08' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-29
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: app-09
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/app-09' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-30
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: app-10
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/app-10' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-31
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: app-11
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/app-11' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-32
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: app-12
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/app-12' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-33
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: app-13
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/app-13' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-34
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: app-14
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/app-14' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-35
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: app-15
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/app-15' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-36
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: app-16
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/app-16' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-37
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: app-17
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/app-17' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-38
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: app-18
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/app-18' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-39
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 10m0s
  timeout: 5m0s
  prune: true
  path: ./x
  sourceRef:
    kind: GitRepository
    name: flux-system
  dependsOn:
  - name: app-19
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: DependencyNotReady
    message: dependency 'flux-system/app-19' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
