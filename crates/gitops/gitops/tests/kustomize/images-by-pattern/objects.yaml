apiVersion: v1
kind: Pod
metadata: {name: pod}
spec:
  containers:
    - {name: a, image: "registry.example/a:1"}
    - {name: b, image: "registry-example/b:1"}
    - {name: c, image: "suffixed:1"}
    - {name: d, image: "suffixed@sha256:0"}
    - {name: e, image: "digested:1"}
    - {name: f, image: "digested@sha1:0"}
    - {name: g, image: "digested:1+2"}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: job}
spec:
  jobTemplate:
    spec:
      template:
        spec:
          containers:
            - {name: c, image: "suffixed:1"}
