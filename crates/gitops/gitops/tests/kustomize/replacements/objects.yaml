apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {port: "8080", host: a.example.org, text: old, flag: "true"}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {tier: front}
spec:
  replicas: 1
  host: x/y
  path: z
  list: [first, second]
  template:
    spec:
      containers:
        - {name: a.1, image: q, args: [one, two]}
        - {name: b, image: r, args: [three]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: other}
spec: {number: 7, host: x/y, paused: false}
