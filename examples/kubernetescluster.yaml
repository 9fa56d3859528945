# Three control plane nodes selected by name, and two workers by label. Uses examples/flake.
apiVersion: nico.homystack.com/v1alpha1
kind: KubernetesCluster
metadata:
  name: home
spec:
  gitRepo: https://git.example/clusters.git
  ref: main
  configurationSubdir: examples/flake
  # Keep the join token out of the Nix store, and NICO's SSH key off the machines.
  secretDelivery: Host
  deliverSshKey: false
  controlPlane:
    machines: [cp-01, cp-02, cp-03]
  dataPlane:
    machineSelector:
      matchLabels: {role: worker}
    count: 2
