# A manifest in the format of the Python operators, which NICO accepts unchanged.
apiVersion: nico.homystack.com/v1alpha1
kind: KubernetesCluster
metadata:
  name: production-k8s
spec:
  gitRepo: "https://git.example/cluster-flakes.git"
  configurationSubdir: "clusters/prod"
  credentialsRef:
    name: git-creds
  controlPlane:
    # nico-ignore: NIC001 an alternative to ../kubernetescluster.yaml
    machines: ["cp-01", "cp-02", "cp-03"]
    machineSelector:
      matchLabels:
        role: "control-plane"
    count: 3
  dataPlane:
    machines: []
    # nico-ignore: NIC002 the examples have only two workers
    machineSelector:
      matchLabels:
        role: "worker"
    count: 5
