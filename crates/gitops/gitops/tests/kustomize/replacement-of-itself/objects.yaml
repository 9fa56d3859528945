apiVersion: v1
kind: ConfigMap
metadata: {name: first}
data: {host: a.example, copy: b.example}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: second}
data: {host: none}
