about: An upgrade of Talos was left unfinished.
now: '2026-03-01T12:00:00Z'
issues:
- warning talos-version-skew TalosMachines version
- warning node-version-skew Nodes operating system because TalosMachines version
talos:
- {name: w-1, version: v1.13.9}
- {name: w-2, version: v1.12.7}
---
apiVersion: v1
kind: Node
metadata: {name: w-1, creationTimestamp: '2026-01-20T12:00:00Z'}
status:
  conditions:
  - {type: Ready, status: 'True', lastTransitionTime: '2026-02-01T10:00:00Z'}
  nodeInfo: {kubeletVersion: v1.36.1, osImage: Talos (v1.13.9)}
---
apiVersion: v1
kind: Node
metadata: {name: w-2, creationTimestamp: '2026-01-20T12:00:00Z'}
status:
  conditions:
  - {type: Ready, status: 'True', lastTransitionTime: '2026-02-01T10:00:00Z'}
  nodeInfo: {kubeletVersion: v1.36.1, osImage: Talos (v1.12.7)}
