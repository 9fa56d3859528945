apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: one
  namespace: default
spec:
  serviceName: one
  selector:
    matchLabels: {app: one}
  template:
    metadata:
      labels: {app: one}
    spec:
      containers:
        - name: app
          image: registry.example/app:1.2.3
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data}
