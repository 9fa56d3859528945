apiVersion: v1
kind: ConfigMap
metadata: {name: plain, labels: {kept: a}}
data: {a: b}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: other}
immutable: false
data: {a: b}
