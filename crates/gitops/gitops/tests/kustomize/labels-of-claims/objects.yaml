apiVersion: apps/v1
kind: StatefulSet
metadata: {name: without}
spec:
  selector: {matchLabels: {a: b}}
  template: {metadata: {labels: {a: b}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: with}
spec:
  selector: {matchLabels: {a: b}}
  template: {metadata: {labels: {a: b}}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
