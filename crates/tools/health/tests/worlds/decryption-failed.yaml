about: The age key is missing (failure 1).
now: '2026-03-01T12:00:00Z'
issues:
- critical decryption-failed Kustomization flux-system/apps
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
  name: apps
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
    message: 'failed to decrypt and format ''secret.sops.yaml'': error decrypting sops tree: no identity matched
      any of the recipients'
    lastTransitionTime: '2026-03-01T11:00:00Z'
    observedGeneration: 1
  lastAppliedRevision: main@sha1:bbb
