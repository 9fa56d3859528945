apiVersion: v1
kind: Service
metadata:
  name: app
  namespace: default
spec:
  selector: {app: app}
  ports:
    - port: 80
    - port: 443
