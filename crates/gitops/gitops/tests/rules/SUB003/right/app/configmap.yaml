apiVersion: v1
kind: ConfigMap
metadata:
  name: app
  namespace: default
data:
  run.sh: |
    echo example of
    echo $${HOSTNAME}
