apiVersion: batch/v1
kind: CronJob
metadata: {name: often}
spec:
  schedule: "* * * * *"
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          initContainers:
            - {name: a, image: "busybox@sha256:24a0c4b4a4c0eb97a1aabb8e29f18e917d05abfe1b7a7c07857230879ce7d3d3"}
          containers:
            - {name: b, image: registry.example:5000/team/app}
            - {name: c, image: "registry.example:5000/team/app:1.0"}
            - {name: d, image: team/app:1.0}
            - {name: e, image: "nginx:1.27"}
            - {name: f, image: library/nginx}
---
apiVersion: example.org/v1
kind: Thing
metadata: {name: one}
spec:
  deep:
    containers: [{name: a, image: nginx}]
    image: nginx
