apiVersion: v1
kind: ConfigMap
metadata: {name: ports}
data:
  8080: default/web
