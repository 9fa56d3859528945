about: An ExternalArtifact that its controller cannot produce.
now: '2026-03-01T12:00:00Z'
issues:
- critical source-not-ready ExternalArtifact flux-system/apps
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: ExternalArtifact
metadata: {name: apps, namespace: flux-system, creationTimestamp: '2026-01-20T12:00:00Z', generation: 1}
spec:
  sourceRef: {apiVersion: source.extensions.fluxcd.io/v1beta1, kind: ArtifactGenerator, name: apps}
status:
  conditions:
  - {type: Ready, status: 'False', reason: BuildFailed, message: no files match, lastTransitionTime: '2026-03-01T11:00:00Z', observedGeneration: 1}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: apps, namespace: flux-system, creationTimestamp: '2026-01-20T12:00:00Z', generation: 1}
spec:
  interval: 1h0m0s
  sourceRef: {kind: ExternalArtifact, name: apps}
status:
  observedGeneration: 1
  conditions:
  - {type: Ready, status: 'True', reason: ReconciliationSucceeded, message: applied, lastTransitionTime: '2026-03-01T10:00:00Z', observedGeneration: 1}
