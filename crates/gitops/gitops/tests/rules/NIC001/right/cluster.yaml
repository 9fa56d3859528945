apiVersion: nico.homystack.com/v1alpha1
kind: KubernetesCluster
metadata:
  name: home
  namespace: default
spec:
  gitRepo: https://git.example/clusters.git
  ref: main
  controlPlane:
    machines: [cp-01]
  dataPlane:
    machineSelector:
      matchLabels: {role: worker}
    count: 1
