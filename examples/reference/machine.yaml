# A manifest in the format of the Python operators, which NICO accepts unchanged.
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: machine-b0-41-6f-10-7e-42
spec:
  hostname: custom-server
  ipAddress: 192.168.1.100
  sshUser: root
  sshKeySecretRef:
    name: ssh-private-key-b0-41-6f-10-7e-42
    namespace: default
