#!/bin/sh
# Runs the real RKE2 on a host of the sandbox, which has no Internet access and no D-Bus.
set -eu

release=@release@
case ${1-} in
server | agent) role=$1 ;;
*) exec $release/rke2 "$@" ;;
esac
shift

sh "${0%/*}/../share/default-route.sh"
images=/var/lib/rancher/rke2/agent/images
mkdir -p $images /etc/cni/net.d
ln -sf $release/images/* $images/

# The hosts keep their images in memory, so they get only those of the control plane. A Node is Ready
# with any network configuration, although only Pods in the host's network can start with this one.
echo '{"cniVersion": "1.0.0", "name": "none", "plugins": [{"type": "loopback"}]}' \
  >/etc/cni/net.d/10-none.conflist
if [ "$role" = server ]; then
  set -- --cni=none --ingress-controller=none --disable-cloud-controller --disable=rke2-coredns \
    --disable=rke2-metrics-server --disable=rke2-snapshot-controller \
    --disable=rke2-snapshot-controller-crd "$@"
fi

# The disks of all hosts share one tmpfs, so its usage says nothing about this node.
set -- --kubelet-arg=eviction-hard= --kubelet-arg=image-gc-high-threshold=100 \
  --kubelet-arg=fail-swap-on=false --kube-proxy-arg=oom-score-adj=0 "$@"

# With this variable RKE2 chooses the cgroup driver `systemd`, which needs D-Bus.
unset INVOCATION_ID
exec /opt/nico/bin/with-cgroups $release/rke2 "$role" "$@"
