apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: second
  namespace: default
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: fast
  resources:
    requests: {storage: 1Gi}
