apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: app
  namespace: default
spec:
  minAvailable: 2
  selector:
    matchLabels: {app: app}
