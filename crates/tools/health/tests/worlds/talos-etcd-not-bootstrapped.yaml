about: All control planes are configured, and wait for etcd.
now: '2026-03-01T12:00:00Z'
issues:
- critical talos-etcd-quorum Etcd members
- critical talos-not-ready TalosMachine cp-1 because Etcd members
- critical talos-not-ready TalosMachine cp-2 because Etcd members
talos:
- {name: cp-1, role: controlPlane, stage: booting, etcd: {state: Preparing}}
- {name: cp-2, role: controlPlane, stage: booting, etcd: {state: Preparing}}
