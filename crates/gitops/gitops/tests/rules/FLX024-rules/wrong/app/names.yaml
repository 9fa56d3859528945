apiVersion: apps/v1
kind: Deployment
metadata:
  name: names
  namespace: default
spec:
  selector:
    matchLabels: {app: names}
  template:
    metadata:
      labels: {app: names}
    spec:
      containers:
        - name: app
          image: registry.example/app:1.2.3
        - name: app
          image: registry.example/other:1.2.3
