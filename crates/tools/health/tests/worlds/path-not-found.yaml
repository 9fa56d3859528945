about: 'A source that was fetched a moment ago lacks the path: waiting does not help.'
now: '2026-03-01T12:00:00Z'
issues:
- critical flux-not-applied Kustomization flux-system/apps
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
  artifact:
    revision: main@sha1:aaa
    lastUpdateTime: '2026-03-01T11:59:55Z'
  conditions:
  - type: Ready
    status: 'True'
    reason: Succeeded
    message: stored artifact for revision 'main@sha1:aaa'
    lastTransitionTime: '2026-03-01T11:59:55Z'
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
    message: 'kustomization path not found: stat /tmp/kustomization-1/apps: no such file or directory'
    lastTransitionTime: '2026-03-01T11:59:56Z'
    observedGeneration: 1
