about: A migration that runs as a hook, and Pods that wait for it (failure 10).
now: '2026-03-01T12:00:00Z'
issues:
- critical helm-hook-stuck HelmRelease apps/airflow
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
  name: apps-airflow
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
  name: airflow
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  interval: 1h0m0s
  chart:
    spec:
      chart: airflow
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
    reason: InstallFailed
    message: 'Helm install failed: post-install hooks failed: timed out waiting for the condition'
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  helmChart: flux-system/apps-airflow
