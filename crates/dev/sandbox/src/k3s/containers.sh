# What an agent of k3s leaves on its host when it is stopped: a container, with its shim and a mount,
# interfaces, rules. Starts what is not there. Of a container there are its processes only.
set -eu
bin=/var/lib/rancher/k3s/data/current/bin
mkdir -p "$bin" /run/k3s/containerd /var/lib/cni/networks

# As the real one has it: the shim is found by its path.
shim=$bin/containerd-shim-runc-v2
if [ ! -e "$shim" ]; then
  cat >"$shim" <<'END'
#!/bin/sh
# Stands for the shim of containerd, and its child for the container `pause`.
sleep infinity &
wait
END
  chmod 755 "$shim"
fi
is_shim() {
  tr '\0' ' ' <"$1/cmdline" 2>/dev/null | grep -q "$shim"
}
running=
for process in /proc/[0-9]*; do
  ! is_shim "$process" || running=yes
done
if [ -z "$running" ]; then
  setsid "$shim" -namespace k8s.io -id pause </dev/null >/dev/null 2>&1 &
fi

volume=/var/lib/kubelet/pods/pause/volumes/kubernetes.io~projected/kube-api-access
if ! mountpoint -q "$volume"; then
  mkdir -p "$volume"
  mount -t tmpfs -o size=64k tmpfs "$volume"
fi

has() {
  [ -e "/sys/class/net/$1" ]
}
if ! has cni0; then
  ip link add cni0 type bridge
  ip address add "$1" dev cni0
  ip link set cni0 up
fi
if ! has flannel.1; then
  ip link add flannel.1 type vxlan id 1 dev eth0 dstport 8472 nolearning
  ip link set flannel.1 up
fi

for chain in KUBE-SERVICES CNI-HOSTPORT-DNAT; do
  if ! iptables -t nat -S "$chain" >/dev/null 2>&1; then
    iptables -t nat -N "$chain"
    iptables -t nat -A PREROUTING -j "$chain"
  fi
done
