# Five machines. First create an SSH key for NICO, and authorize nico-key.pub on each machine.
# Keep the private key outside the flake's repository, which is copied to the Nix store.
#
#   ssh-keygen -t ed25519 -N '' -f ~/.ssh/nico-key
#   kubectl create secret generic machine-key --from-file=ssh-privatekey=$HOME/.ssh/nico-key
#
# Each machine's host key is pinned on first use. To avoid trust on first use, list the keys
# under `sshHostKeys`.
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: cp-01
  labels: {role: control-plane}
spec:
  hostname: cp-01.lan
  ipAddress: 10.0.0.11
  sshUser: root
  sshKeySecretRef: {name: machine-key}
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: cp-02
  labels: {role: control-plane}
spec:
  hostname: cp-02.lan
  ipAddress: 10.0.0.12
  sshUser: root
  sshKeySecretRef: {name: machine-key}
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: cp-03
  labels: {role: control-plane}
spec:
  hostname: cp-03.lan
  ipAddress: 10.0.0.13
  sshUser: root
  sshKeySecretRef: {name: machine-key}
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: w-01
  labels: {role: worker}
spec:
  hostname: w-01.lan
  ipAddress: 10.0.0.21
  sshUser: root
  sshKeySecretRef: {name: machine-key}
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata:
  name: w-02
  labels: {role: worker}
spec:
  hostname: w-02.lan
  ipAddress: 10.0.0.22
  sshUser: root
  sshKeySecretRef: {name: machine-key}
