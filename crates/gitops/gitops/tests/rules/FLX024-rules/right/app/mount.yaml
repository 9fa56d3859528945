apiVersion: apps/v1
kind: Deployment
metadata:
  name: mount
  namespace: default
spec:
  selector:
    matchLabels: {app: mount}
  template:
    metadata:
      labels: {app: mount}
    spec:
      volumes:
        - name: data
          emptyDir: {}
      containers:
        - name: app
          image: registry.example/app:1.2.3
          volumeMounts:
            - name: data
              mountPath: /data
