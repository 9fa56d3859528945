# What a node leaves on its host when it is stopped: a container, with its shim and a mount,
# interfaces, rules. Starts what is not there. Of a container there are its processes only.
#
# Arguments: the distribution, and the node's IPv4 address. The node X.X.X.N has the Pod network 10.42.N.0/24, with
# one Pod at 10.42.N.2.
set -eu
hosts=${2%.*} own=${2##*.}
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
printf containerd-shim >/proc/self/comm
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
# Prints a command for each possible other node, with its number for @ and that number in hexadecimal for %.
for_peers() {
  seq 2 254 | grep -vx "$own" | while read -r peer; do printf '%s %02x\n' "$peer" "$peer"; done |
    sed -E "s,(.*) (.*),$(echo "$1" | sed 's/@/\\1/g; s/%/\\2/g'),"
}
if ! has "$bridge"; then
  ip link add "$bridge" type bridge
  ip address add "10.42.$own.1/24" dev "$bridge"
  ip link set "$bridge" up
  # With this source, the routes vanish with the bridge.
  [ "$1" != k0s ] || for_peers "route replace 10.42.@.0/24 via $hosts.@ src 10.42.$own.1" | ip -batch -
fi
if [ "$1" != k0s ] && ! has flannel.1; then
  ip link add flannel.1 address "$(printf 02:42:00:00:00:%02x "$own")" type vxlan id 1 dev eth0 dstport 8472 nolearning
  ip address add "10.42.$own.0/32" dev flannel.1
  ip link set flannel.1 up
  for_peers "fdb add 02:42:00:00:00:% dev flannel.1 dst $hosts.@" | bridge -batch -
  for_peers "neighbor add 10.42.@.0 lladdr 02:42:00:00:00:% dev flannel.1" | ip -batch -
  for_peers "route replace 10.42.@.0/24 via 10.42.@.0 dev flannel.1 onlink" | ip -batch -
fi
[ -e /run/netns/cni-pause ] || ip netns add cni-pause
if ! has veth-pause; then
  ip link add veth-pause type veth peer name eth0 netns cni-pause
  printf '%s\n' "address add 10.42.$own.2/24 dev eth0" "link set eth0 up" "route add default via 10.42.$own.1" |
    nsenter --net=/run/netns/cni-pause ip -batch -
fi
ip link set veth-pause master "$bridge" up

for chain in KUBE-SERVICES CNI-HOSTPORT-DNAT; do
  if ! iptables -t nat -S "$chain" >/dev/null 2>&1; then
    iptables -t nat -N "$chain"
    iptables -t nat -A PREROUTING -j "$chain"
  fi
done
