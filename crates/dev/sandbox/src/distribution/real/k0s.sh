#!/bin/sh
# Runs the real k0s on a host of the sandbox, which has no Internet access.
set -eu

release=@release@
case ${1-} in
controller | worker) role=$1 ;;
*) exec $release/k0s "$@" ;;
esac
shift

sh "${0%/*}/../share/default-route.sh"

# A build from source embeds no programs. A release replaces these links with its own.
mkdir -p /var/lib/k0s/bin
kubernetes=$(echo $release | sed 's|releases|kubernetes|; s|[.][0-9]*+.*||')
for program in "$kubernetes".*/* /opt/kubernetes/bin/* /usr/sbin/xtables-*-multi; do
  [ ! -e "$program" ] || [ -e "/var/lib/k0s/bin/${program##*/}" ] || ln -sf "$program" /var/lib/k0s/bin
done
for unused in containerd-shim containerd-shim-runc-v1 modprobe; do ln -sf /bin/true /var/lib/k0s/bin/$unused; done
PATH=/var/lib/k0s/bin:$PATH

set -- "$@" --ignore-pre-flight-checks --iptables-mode=legacy
# The images of these add-ons cannot be pulled.
[ "$role" = worker ] ||
  set -- "$@" --disable-components=coredns,konnectivity-server,metrics-server,network-provider,update-prober
case "$role $*" in
worker* | *--enable-worker*) ;;
*) exec $release/k0s "$role" "$@" ;;
esac

[ -e /var/run ] || ln -s ../run /var/run
mkdir -p /var/lib/k0s/images /etc/k0s/containerd.d /etc/cni/net.d
ln -sf /opt/images/*.tar /var/lib/k0s/images
# A host may lack CAP_SYS_RESOURCE, and must not load AppArmor profiles into the kernel of the machine.
cat >/etc/k0s/containerd.d/sandbox.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
restrict_oom_score_adj = true
disable_apparmor = true
END

# A bridge stands for kube-router. The range of each host follows from its address.
own=$(ip -oneline -4 address show eth0 | sed -n 's|.* inet \([0-9.]*\)/24 .*|\1|p' | sed 1q)
for other in $(seq 11 39); do
  [ "$other" = "${own##*.}" ] || echo "route replace 10.244.$other.0/24 via ${own%.*}.$other"
done | ip -batch -
cat >/etc/cni/net.d/10-pods.conflist <<END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "kube-bridge", "isDefaultGateway": true,
  "ipam": {"type": "host-local", "subnet": "10.244.${own##*.}.0/24"}}]}
END

# The disks of all hosts share one tmpfs, so its usage says nothing about this node. /usr is read-only.
kubelet='--eviction-hard= --image-gc-high-threshold=100 --fail-cgroupv1=false --volume-plugin-dir=/var/lib/k0s/volume-plugins'
for argument; do
  shift
  case $argument in --kubelet-extra-args=*) argument="$argument $kubelet" ;; esac
  set -- "$@" "$argument"
done

exec /opt/nico/bin/with-cgroups $release/k0s "$role" "$@"
