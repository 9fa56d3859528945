apiVersion: v1
kind: ConfigMap
metadata: {name: one, labels: {a: b}}
data: {list: "[1]"}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: two, namespace: other}
---
apiVersion: v1
kind: Namespace
metadata: {name: other}
---
apiVersion: example.com/v1
kind: Thing
metadata: {name: thing}
spec: {list: [1, 2, 3]}
