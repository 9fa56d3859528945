about: Two control planes were bootstrapped.
now: '2026-03-01T12:00:00Z'
issues:
- critical talos-etcd-split Etcd members
talos:
- {name: cp-1, role: controlPlane, etcd: {state: Running, members: [{id: 1, name: cp-1}, {id: 3, name: cp-3}]}}
- {name: cp-2, role: controlPlane, etcd: {state: Running, members: [{id: 2, name: cp-2}]}}
- {name: cp-3, role: controlPlane, etcd: {state: Running, members: [{id: 1, name: cp-1}, {id: 3, name: cp-3}]}}
