apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: second
  namespace: default
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
