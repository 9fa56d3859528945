# Three control plane nodes selected by name, and two workers by label. Uses examples/flake.
apiVersion: nico.homystack.com/v1alpha1
kind: KubernetesCluster
metadata:
  name: home
spec:
  gitRepo: https://git.example/clusters.git
  ref: main
  configurationSubdir: examples/flake
  controlPlane:
    machines: [cp-01, cp-02, cp-03]
  dataPlane:
    machineSelector:
      matchLabels: {role: worker}
    count: 2
