apiVersion: nio.homystack.com/v1alpha1
kind: NixosConfiguration
metadata:
  name: web
  namespace: default
spec:
  gitRepo: https://git.example/machines.git
  ref: main
  flake: "#web"
  machineRef: {name: w-01}
