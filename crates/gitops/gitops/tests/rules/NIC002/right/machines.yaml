apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: cp-01
  namespace: default
  labels: {role: control-plane}
spec:
  hostname: cp-01.example
  ipAddress: 192.0.2.1
  sshUser: root
  sshKeySecretRef: {name: machine-key}
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: w-01
  namespace: default
  labels: {role: worker}
spec:
  hostname: w-01.example
  ipAddress: 192.0.2.2
  sshUser: root
  sshKeySecretRef: {name: machine-key}
