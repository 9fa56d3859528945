#!/bin/sh
# Runs the real k3s on a host of the sandbox, which has no Internet access and no D-Bus.
set -eu

k3s=@release@/k3s
case ${1-} in
server | agent) role=$1 ;;
*) exec $k3s "$@" ;;
esac
shift

agent=/var/lib/rancher/k3s/agent
mkdir -p $agent/images $agent/etc/containerd
cp /opt/images/*.tar $agent/images/
cp -f "${0%/*}/../share/config.toml.tmpl" $agent/etc/containerd/

sh "${0%/*}/../share/default-route.sh"

# The disks of all hosts share one tmpfs, so its usage says nothing about this node.
set -- --pause-image=localhost/sandbox/pause:3.10 --flannel-iface=eth0 \
  --kubelet-arg=eviction-hard= --kubelet-arg=image-gc-high-threshold=100 \
  --kubelet-arg=fail-swap-on=false --kube-proxy-arg=oom-score-adj=0 "$@"
# Since 1.35, the kubelet refuses cgroup v1 without this flag.
[ "$(echo $k3s | cut -d. -f2)" -lt 35 ] || set -- --kubelet-arg=fail-cgroupv1=false "$@"
if [ "$role" = server ]; then
  # As with kubeadm, workloads run on the workers.
  set -- --node-taint=node-role.kubernetes.io/control-plane:NoSchedule "$@"
  # The images of the add-ons cannot be pulled. The Service network is that of the kubeadm flake.
  set -- --disable=coredns,local-storage,metrics-server,servicelb,traefik --disable-helm-controller \
    --disable-network-policy --flannel-backend=host-gw --service-cidr=10.96.0.0/16 "$@"
fi

# With this variable k3s chooses the cgroup driver `systemd`, which needs D-Bus.
unset INVOCATION_ID
exec /opt/nico/bin/with-cgroups $k3s "$role" "$@"
