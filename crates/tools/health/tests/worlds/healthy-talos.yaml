about: Talos with a new learner, a member that is hidden from here, and Nodes whose names have a domain.
now: '2026-03-01T12:00:00Z'
issues: []
talos:
- name: cp-1.example.com
  role: controlPlane
  version: v1.13.9
  etcd:
    state: Running
    members: [{id: 1, name: cp-1}, {id: 2, name: cp-2}, {id: 3, name: cp-3, isLearner: true}]
- {name: cp-2.example.com, role: controlPlane, reach: hidden}
- name: cp-3.example.com
  role: controlPlane
  version: v1.13.9
  etcd: {state: Running, since: '2026-03-01T11:58:00Z', isFailing: true}
---
apiVersion: v1
kind: Node
metadata: {name: cp-1.example.com, creationTimestamp: '2026-01-20T12:00:00Z'}
status:
  conditions:
  - {type: Ready, status: 'True', lastTransitionTime: '2026-02-01T10:00:00Z'}
  nodeInfo: {kubeletVersion: v1.36.1, osImage: Talos (v1.13.9)}
