apiVersion: batch/v1
kind: CronJob
metadata:
  name: app
  namespace: default
spec:
  schedule: 1 * * * *
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: app
              image: registry.example/app:1.2.3
