apiVersion: nico.homystack.com/v1alpha1
kind: KubernetesCluster
metadata:
  name: home
  namespace: default
spec:
  gitRepo: https://git.example/clusters.git
  ref: main
  controlPlane:
    machines:
      - m-1
      - m-2
      - m-3
  dataPlane:
    machineSelector:
      matchLabels: {role: worker}
    count: 2
