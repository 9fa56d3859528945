about: 'A source that is fetched for the first time for an hour is no reason to wait any more.'
now: '2026-03-01T12:00:00Z'
issues:
- warning flux-not-progressing GitRepository flux-system/flux-system
- critical flux-not-applied Kustomization flux-system/apps because GitRepository flux-system/flux-system
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata:
  name: flux-system
  namespace: flux-system
  creationTimestamp: '2026-03-01T10:59:30Z'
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
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: apps
  namespace: flux-system
  creationTimestamp: '2026-03-01T10:59:30Z'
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
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
