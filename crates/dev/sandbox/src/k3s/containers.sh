# What a node leaves on its host when it is stopped: a container, with its shim and a mount,
# interfaces, rules. Starts what is not there. Of a container there are its processes only.
#
# Arguments: the distribution, and the address of the bridge.
set -eu
if [ "$1" = k0s ]; then
  bin=/var/lib/k0s/bin run=/run/k0s kubelet=/var/lib/k0s/kubelet bridge=kube-bridge
else
  bin=/var/lib/rancher/$1/data/current/bin run=/run/k3s kubelet=/var/lib/kubelet bridge=cni0
fi
mkdir -p "$bin" "$run/containerd" /var/lib/cni/networks
# This path does not follow the kubelet's root directory.
mkdir -p /var/lib/kubelet/device-plugins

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
  # The command line begins as that of the real shim, and not with the interpreter.
  setsid bash -c 'exec -a "$0 -namespace k8s.io -id pause" sh "$0"' "$shim" </dev/null >/dev/null 2>&1 &
fi

volume=$kubelet/pods/pause/volumes/kubernetes.io~projected/kube-api-access
if ! mountpoint -q "$volume"; then
  mkdir -p "$volume"
  mount -t tmpfs -o size=64k tmpfs "$volume"
fi

has() {
  [ -e "/sys/class/net/$1" ]
}
if ! has "$bridge"; then
  ip link add "$bridge" type bridge
  ip address add "$2" dev "$bridge"
  ip link set "$bridge" up
fi
if [ "$1" != k0s ] && ! has flannel.1; then
  ip link add flannel.1 type vxlan id 1 dev eth0 dstport 8472 nolearning
  ip link set flannel.1 up
fi

for chain in KUBE-SERVICES CNI-HOSTPORT-DNAT; do
  if ! iptables -t nat -S "$chain" >/dev/null 2>&1; then
    iptables -t nat -N "$chain"
    iptables -t nat -A PREROUTING -j "$chain"
  fi
done
