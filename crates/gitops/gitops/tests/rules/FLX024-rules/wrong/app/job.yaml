apiVersion: batch/v1
kind: Job
metadata:
  name: app
  namespace: default
spec:
  template:
    spec:
      containers:
        - name: app
          image: registry.example/app:1.2.3
