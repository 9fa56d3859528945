about: Sources that cannot be fetched (failures 14, 15), and what waits for them.
now: '2026-03-01T12:00:00Z'
issues:
- critical source-not-ready HelmChart flux-system/apps-web
- critical flux-not-applied HelmRelease apps/web because HelmChart flux-system/apps-web
- critical source-not-ready GitRepository flux-system/flux-system
- critical source-not-ready OCIRepository flux-system/tools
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
    status: 'False'
    reason: GitOperationFailed
    message: 'failed to checkout: authentication required: Unauthorized'
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  artifact:
    revision: main@sha1:bbb
    lastUpdateTime: '2026-03-01T11:55:00Z'
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: OCIRepository
metadata:
  name: tools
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
    status: 'False'
    reason: OCIArtifactPullFailed
    message: 'MANIFEST_UNKNOWN: manifest unknown'
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  artifact:
    revision: main@sha1:bbb
    lastUpdateTime: '2026-03-01T11:55:00Z'
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata:
  name: charts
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
apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmChart
metadata:
  name: apps-web
  namespace: flux-system
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 1m0s
  url: https://git.example.com/x
  chart: x
  sourceRef:
    kind: HelmRepository
    name: charts
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: InvalidChartReference
    message: 'invalid chart reference: failed to get chart version for remote reference: no ''web'' chart with version
      matching ''9.x'' found: 404 not found'
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  artifact:
    revision: main@sha1:bbb
    lastUpdateTime: '2026-03-01T11:55:00Z'
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: web
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 1h0m0s
  chart:
    spec:
      chart: web
      version: 1.x
      sourceRef:
        kind: HelmRepository
        name: charts
        namespace: flux-system
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'False'
    reason: SourceNotReady
    message: HelmChart 'flux-system/apps-web' is not ready
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  helmChart: flux-system/apps-web
