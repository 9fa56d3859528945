about: 'Sources are fetched for the first time, and a newer commit came during a health check: both pass.'
now: '2026-03-01T12:00:00Z'
issues: []
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata:
  name: flux-system
  namespace: flux-system
  creationTimestamp: '2026-03-01T11:59:30Z'
  generation: 1
spec:
  interval: 1m0s
  url: https://git.example.com/x
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'Unknown'
    reason: Progressing
    message: 'building artifact: new upstream revision main@sha1:aaa'
    lastTransitionTime: '2026-03-01T11:59:40Z'
    observedGeneration: 1
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: apps
  namespace: flux-system
  creationTimestamp: '2026-03-01T11:59:30Z'
  generation: 1
spec:
  interval: 1h
  timeout: 5m
  path: ./apps
  prune: true
  sourceRef:
    kind: GitRepository
    name: flux-system
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: ArtifactFailed
    message: 'Source artifact not found, retrying in 30s'
    lastTransitionTime: '2026-03-01T11:59:40Z'
    observedGeneration: 1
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
    status: 'False'
    reason: HealthCheckCanceled
    message: New reconciliation triggered by GitRepository/flux-system/flux-system
    lastTransitionTime: '2026-03-01T11:59:50Z'
    observedGeneration: 1
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata:
  name: charts
  namespace: flux-system
  creationTimestamp: '2026-03-01T11:59:30Z'
  generation: 1
spec:
  interval: 1h
  url: https://charts.example.com
status:
  observedGeneration: -1
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmChart
metadata:
  name: apps-web
  namespace: flux-system
  creationTimestamp: '2026-03-01T11:59:31Z'
  generation: 1
spec:
  interval: 1h
  chart: web
  sourceRef:
    kind: HelmRepository
    name: charts
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: NoSourceArtifact
    message: no artifact available for HelmRepository source 'charts'
    lastTransitionTime: '2026-03-01T11:59:32Z'
    observedGeneration: 1
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: web
  namespace: apps
  creationTimestamp: '2026-03-01T11:59:30Z'
  generation: 1
spec:
  interval: 1h
  chart:
    spec:
      chart: web
      sourceRef:
        kind: HelmRepository
        name: charts
        namespace: flux-system
status:
  observedGeneration: 1
  helmChart: flux-system/apps-web
  conditions:
  - type: Ready
    status: 'False'
    reason: SourceNotReady
    message: HelmChart 'flux-system/apps-web' is not ready
    lastTransitionTime: '2026-03-01T11:59:33Z'
    observedGeneration: 1
