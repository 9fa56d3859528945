about: What was suspended and forgotten (failure 32).
now: '2026-03-01T12:00:00Z'
issues:
- warning suspended-for-long HelmRelease apps/web
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: web
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  managedFields:
  - manager: flux
    operation: Update
    time: '2026-02-09T12:00:00Z'
    fieldsV1:
      f:spec:
        f:suspend: {}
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
  suspend: true
status:
  observedGeneration: 1
  conditions:
  - type: Ready
    status: 'True'
    reason: UpgradeSucceeded
    message: Helm upgrade succeeded
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  helmChart: flux-system/apps-web
