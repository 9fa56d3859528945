apiVersion: apps/v1
kind: Deployment
metadata:
  name: amount
  namespace: default
spec:
  selector:
    matchLabels: {app: amount}
  template:
    metadata:
      labels: {app: amount}
    spec:
      containers:
        - name: app
          image: registry.example/app:1.2.3
          resources:
            requests: {memory: 64Mi}
            limits: {memory: 128Mi}
