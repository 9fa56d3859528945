apiVersion: batch/v1
kind: CronJob
metadata:
  name: tidy
spec:
  schedule: "0 3 * * *"
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: tidy
              image: busybox
              envFrom:
                - secretRef: {name: web-secret}
          volumes:
            - name: all
              projected:
                sources:
                  - configMap: {name: from-env}
