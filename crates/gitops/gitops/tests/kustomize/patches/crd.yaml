apiVersion: example.org/v1
kind: Thing
metadata:
  name: one
spec:
  containers: [{name: a, x: 1}]
  gone: here
  deep: {a: 1, b: 2}
---
apiVersion: example.org/v1
kind: Thing
metadata:
  name: two
