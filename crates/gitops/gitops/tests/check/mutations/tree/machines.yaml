apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: m-1
  namespace: default
  labels: {role: control}
spec:
  hostname: m-1.example
  ipAddress: 192.0.2.1
  sshUser: root
  sshKeySecretRef: {name: machine-key}
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: m-2
  namespace: default
  labels: {role: control}
spec:
  hostname: m-2.example
  ipAddress: 192.0.2.2
  sshUser: root
  sshKeySecretRef: {name: machine-key}
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: m-3
  namespace: default
  labels: {role: control}
spec:
  hostname: m-3.example
  ipAddress: 192.0.2.3
  sshUser: root
  sshKeySecretRef: {name: machine-key}
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: m-4
  namespace: default
  labels: {role: worker}
spec:
  hostname: m-4.example
  ipAddress: 192.0.2.4
  sshUser: root
  sshKeySecretRef: {name: machine-key}
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: m-5
  namespace: default
  labels: {role: worker}
spec:
  hostname: m-5.example
  ipAddress: 192.0.2.5
  sshUser: root
  sshKeySecretRef: {name: machine-key}
