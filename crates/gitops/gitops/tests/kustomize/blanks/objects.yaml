apiVersion: apps/v1
kind: Deployment
metadata:
  name: merged
  annotations:
spec:
  strategy:
  paused: null
  selector: {matchLabels: {a: b}}
  template:
    metadata:
      labels:
    spec:
      nodeSelector:
      containers:
        - name: one
          image: a
          resources:
        - name: two
          args:
            - x:
          env:
            - name: A
              value:
---
apiVersion: example.com/v1
kind: Thing
metadata: {name: custom}
spec:
  gone:
  stays: ~
  list:
    - stays:
---
apiVersion: example.com/v1
kind: Thing
metadata: {name: twice}
spec:
  written:
---
apiVersion: v1
kind: ConfigMap
metadata: {name: untouched}
data:
