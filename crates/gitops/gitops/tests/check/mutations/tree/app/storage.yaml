apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: APP-fast
provisioner: example.com/fast
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: fast
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: APP-fast
  resources:
    requests: {storage: 1Gi}
