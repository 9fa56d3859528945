apiVersion: v1
kind: ConfigMap
metadata: {name: app-one}
data: {several: "1"}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: app-two, annotations: {several: "2"}}
