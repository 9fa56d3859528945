about: A learner was not promoted for an hour.
now: '2026-03-01T12:00:00Z'
issues:
- warning talos-etcd-learner EtcdMember cp-2
- warning talos-not-ready TalosMachine cp-2 because EtcdMember cp-2
talos:
- name: cp-1
  role: controlPlane
  etcd: {state: Running, members: [{id: 1, name: cp-1}, {id: 2, name: cp-2, isLearner: true}]}
- name: cp-2
  role: controlPlane
  stage: booting
  etcd: {state: Running, since: '2026-03-01T11:00:00Z', isFailing: true}
---
apiVersion: v1
kind: Node
metadata: {name: cp-2, creationTimestamp: '2026-01-20T12:00:00Z'}
status:
  conditions:
  - {type: Ready, status: 'True', lastTransitionTime: '2026-02-01T10:00:00Z'}
  nodeInfo: {kubeletVersion: v1.36.1, osImage: Talos (v1.13.9)}
