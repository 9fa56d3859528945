about: A control plane has lost its disk, and a spare machine waits.
now: '2026-03-01T12:00:00Z'
issues:
- critical talos-maintenance-mode TalosMachine cp-3
- warning talos-etcd-quorum Etcd members because TalosMachine cp-3
- critical node-not-ready Node cp-3 because TalosMachine cp-3
- warning talos-maintenance-mode TalosMachine address-1
talos:
- {name: address-1, role: listed, reach: maintenance, address: 192.0.2.99}
- name: cp-1
  role: controlPlane
  etcd: {state: Running, members: [{id: 1, name: cp-1}, {id: 2, name: cp-2}, {id: 3, name: cp-3}]}
- {name: cp-2, role: controlPlane, etcd: {state: Running}}
- {name: cp-3, role: controlPlane, reach: maintenance, address: 192.0.2.13}
---
apiVersion: v1
kind: Node
metadata: {name: cp-3, creationTimestamp: '2026-01-20T12:00:00Z'}
status:
  conditions:
  - {type: Ready, status: 'Unknown', lastTransitionTime: '2026-02-01T10:00:00Z'}
  nodeInfo: {kubeletVersion: v1.36.1, osImage: Talos (v1.13.9)}
