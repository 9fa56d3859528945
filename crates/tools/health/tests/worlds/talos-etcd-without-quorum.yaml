about: Two of three control planes are off; there is no Kubernetes to ask.
now: '2026-03-01T12:00:00Z'
issues:
- critical talos-not-answering TalosMachine cp-2
- critical talos-etcd-quorum Etcd members because TalosMachine cp-2
- critical talos-not-ready TalosMachine cp-1 because TalosMachine cp-2
- critical talos-not-answering TalosMachine cp-3
talos:
- name: cp-1
  role: controlPlane
  unmet: [[services, etcd not healthy]]
  etcd: {state: Running, isFailing: true}
- {name: cp-2, role: controlPlane, reach: silent}
- {name: cp-3, role: controlPlane, reach: silent}
