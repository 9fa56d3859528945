apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: many
  namespace: default
spec:
  serviceName: many
  replicas: 3
  selector:
    matchLabels: {app: many}
  template:
    metadata:
      labels: {app: many}
    spec:
      containers:
        - name: app
          image: registry.example/app:1.2.3
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: each
  namespace: default
spec:
  selector:
    matchLabels: {app: each}
  template:
    metadata:
      labels: {app: each}
    spec:
      containers:
        - name: app
          image: registry.example/app:1.2.3
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data}
