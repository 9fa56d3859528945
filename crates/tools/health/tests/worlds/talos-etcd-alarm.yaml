about: The database of etcd is full.
now: '2026-03-01T12:00:00Z'
issues:
- critical talos-etcd-alarm EtcdAlarm NOSPACE
- critical api-server-not-ready APIServer etcd because EtcdAlarm NOSPACE
checks: ['[-]etcd failed: reason withheld']
talos:
- name: cp-1
  role: controlPlane
  etcd: {state: Running, members: [{id: 1, name: cp-1}], alarms: [[NOSPACE, 1]]}
