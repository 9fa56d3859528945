# The services that run Kubernetes in the example flake, as a set of names.
{
  containerd = null;
  flannel = null;
  k0scontroller = null;
  k0sworker = null;
  k3s = null;
  kubeadm = null;
  kubeadm-join = null;
  kubelet = null;
  rke2-agent = null;
  rke2-server = null;
  virtual-ip = null;
}
