about: A kubelet fails, a clock is not set, a machine reboots, and one only repeats what its Node says.
now: '2026-03-01T12:00:00Z'
issues:
- critical talos-not-ready TalosMachine w-1
- critical node-not-ready Node w-1 because TalosMachine w-1
- critical node-not-ready Node w-4
- warning talos-staged-change TalosConfiguration w-4
- warning talos-diagnostic TalosDiagnostic kubelet-csr on w-2
- warning talos-not-ready TalosMachine w-2
- warning talos-not-ready TalosMachine w-3
talos:
- {name: w-1, unmet: [[services, kubelet not healthy], [nodeReady, node not ready]]}
- name: w-2
  unmet: [[time, time is not synced]]
  diagnostics: [[kubelet-csr, the certificate of the kubelet is not approved]]
- {name: w-3, stage: rebooting}
- {name: w-4, unmet: [[nodeReady, node not ready]], isStaged: true}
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
  - {type: Ready, status: 'True', lastTransitionTime: '2026-02-01T10:00:00Z'}
  nodeInfo: {kubeletVersion: v1.36.1, osImage: Talos (v1.13.9)}
---
apiVersion: v1
kind: Node
metadata: {name: w-4, creationTimestamp: '2026-01-20T12:00:00Z'}
status:
  conditions:
  - {type: Ready, status: 'False', lastTransitionTime: '2026-02-01T10:00:00Z'}
  nodeInfo: {kubeletVersion: v1.36.1, osImage: Talos (v1.13.9)}
