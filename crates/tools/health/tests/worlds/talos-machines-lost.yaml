about: One worker is off, and the address of another belongs to another cluster.
now: '2026-03-01T12:00:00Z'
issues:
- critical talos-not-answering TalosMachine w-1
- critical node-not-ready Node w-1 because TalosMachine w-1
- critical talos-other-secrets TalosMachine w-2
- critical node-not-ready Node w-2 because TalosMachine w-2
talos:
- {name: w-1, reach: silent, address: 192.0.2.21, reason: no answer within 3s}
- {name: w-2, reach: foreign, address: 192.0.2.22}
---
apiVersion: v1
kind: Node
metadata: {name: w-1, creationTimestamp: '2026-01-20T12:00:00Z'}
status:
  conditions:
  - {type: Ready, status: 'Unknown', lastTransitionTime: '2026-02-01T10:00:00Z'}
  nodeInfo: {kubeletVersion: v1.36.1, osImage: Talos (v1.13.9)}
---
apiVersion: v1
kind: Node
metadata: {name: w-2, creationTimestamp: '2026-01-20T12:00:00Z'}
status:
  conditions:
  - {type: Ready, status: 'Unknown', lastTransitionTime: '2026-02-01T10:00:00Z'}
  nodeInfo: {kubeletVersion: v1.36.1, osImage: Talos (v1.13.9)}
