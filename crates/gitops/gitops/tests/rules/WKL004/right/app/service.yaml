apiVersion: v1
kind: Service
metadata:
  name: app
  namespace: kube-system
spec:
  selector: {app: app}
  ports:
    - port: 80
