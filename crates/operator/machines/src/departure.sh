# Kubernetes on a host that leaves a cluster.
#
# usage: stop   ends it and keeps it from starting, also by an activation
#        allow  takes that back; nothing is started by it
#        look   prints what a cluster left on the host, one thing a line
#
# Read over stdin by any POSIX shell. `stop` and `allow` may be repeated, and do nothing on a
# host without systemd. The operator sets `units` and `data`: the services and the data directories
# of all distributions.
set -u
export LC_ALL=C
PATH="${PATH:-/bin}:/run/current-system/sw/bin:/usr/sbin:/usr/bin:/sbin:/bin"
export PATH

interfaces='cni0 flannel.1 flannel-v6.1 flannel-wg flannel-wg-v6 kube-ipvs0 kube-bridge
  cilium_host cilium_vxlan vxlan.calico nodelocaldns'
drop_ins=/run/systemd/system
drop_in=nio-leaving-a-cluster.conf

has_systemd() {
  [ -d /run/systemd/system ] && command -v systemctl >/dev/null
}

# A drop-in counts wherever the unit itself is; a mask in /run would lose against the units of
# NixOS, which are in /etc.
stop() {
  changed='' known=''
  # The flake may name the services of another distribution.
  for unit in $units $(sed 's/\.service//g' /etc/nico/kubernetes/units 2>/dev/null); do
    if [ ! -e "$drop_ins/$unit.service.d/$drop_in" ]; then
      mkdir -p "$drop_ins/$unit.service.d" &&
        printf '%s\n' '[Unit]' '# Never true: this control plane is being taken out of its cluster.' \
          'ConditionPathExists=!/' >"$drop_ins/$unit.service.d/$drop_in" || exit
      changed=yes
    fi
    state=$(systemctl show --property=LoadState --value "$unit.service")
    [ "$state" = not-found ] || known="$known $unit.service"
  done
  [ -z "$changed" ] || systemctl daemon-reload || exit
  # shellcheck disable=SC2086
  [ -z "$known" ] || systemctl stop $known
}

allow() {
  changed=''
  for file in "$drop_ins"/*.service.d/"$drop_in"; do
    [ -e "$file" ] || continue
    rm -f "$file"
    rmdir "${file%/*}" 2>/dev/null
    changed=yes
  done
  [ -z "$changed" ] || systemctl daemon-reload
}

look() {
  count=0
  # Of what runs in a Pod itself, all processes are in such a group.
  grep -qs kubepods /proc/1/cgroup ||
    count=$(grep -ls kubepods /proc/[0-9]*/cgroup | grep -c .)
  for process in /proc/[0-9]*; do
    { read -r name <"$process/comm"; } 2>/dev/null || continue
    case $name in containerd-shim*) count=$((count + 1)) ;; esac
  done
  [ "$count" = 0 ] || echo "processes of containers ($count)"
  for path in $data; do
    [ -z "$(ls -A "$path" 2>/dev/null)" ] || echo "$path"
  done
  for interface in $interfaces; do
    [ ! -e "/sys/class/net/$interface" ] || echo "the network interface $interface"
  done
}

case $1 in
stop | allow) ! has_systemd || "$1" ;;
look) look ;;
esac
