apiVersion: v1
kind: ConfigMap
metadata: {name: config}
---
apiVersion: v1
kind: Pod
metadata: {name: pod}
spec:
  containers: [{name: a, image: a, envFrom: [{configMapRef: {name: config}}]}]
