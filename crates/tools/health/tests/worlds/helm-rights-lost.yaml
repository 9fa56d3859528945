about: A clean-up after a failed upgrade took the rights (failure 12).
now: '2026-03-01T12:00:00Z'
issues:
- critical helm-rights-lost HelmRelease apps/operator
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
  name: apps-operator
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
    status: 'True'
    reason: Succeeded
    message: stored artifact
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  artifact:
    revision: main@sha1:bbb
    lastUpdateTime: '2026-03-01T11:55:00Z'
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: operator
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 1h0m0s
  chart:
    spec:
      chart: operator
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
    reason: UpgradeFailed
    message: 'Helm upgrade failed: deployments.apps is forbidden: User cannot patch resource'
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  history:
  - status: failed
    chartVersion: 1.3.0
  - status: superseded
    chartVersion: 1.2.0
  helmChart: flux-system/apps-operator
