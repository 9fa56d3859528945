# shellcheck shell=sh disable=SC2034,SC2154
# Brings a host's running Pods in line with restored data. Follows restart.sh and fence.sh.

# The bridges of Flannel and kube-router, which take their address from the Node's podCIDR once.
pod_bridges='cni0 kube-bridge'

# Prints the shim of each Pod. Docker's shims have another namespace. The names come first, because reading the command line of a
# process that waits for a dead volume can block.
shim_processes() {
  grep -ls containerd-shi "$root"/proc/[0-9]*/comm | while read -r name_file; do
    grep -lsaE 'containerd-shim[a-z0-9-]*.-namespace.k8s[.]io' "${name_file%comm}cmdline"
  done | sed 's,/cmdline$,,; s,.*/,,'
}

# Prints the first process of each container.
container_processes() {
  for shim in $(shim_processes); do
    grep -lsx "PPid:.$shim" "$root"/proc/[0-9]*/status | sed 's,/status$,,; s,.*/,,'
  done
}

# usage: stop_containers all|pod-network
# The kubelet starts them again, in new sandboxes.
stop_containers() {
  pids='' grace_period=30
  for pid in $(container_processes); do
    [ "$1" = all ] || [ "$(readlink "$root/proc/$pid/ns/net")" != "$(readlink "$root/proc/1/ns/net")" ] || continue
    ! kill -TERM "$pid" 2>/dev/null || pids="$pids $pid"
  done
  end_after_grace_period
}

# usage: has_other_range RANGES
# RANGES are the Pod ranges of the host's Node, or "none" if the cluster has no such Node.
has_other_range() {
  [ "$1" != none ] || return 0
  [ -n "$1" ] || return 1
  for bridge in $pod_bridges; do
    for family in -4 -6; do
      for own in $(ip "$family" route show dev "$bridge" proto kernel 2>/dev/null | sed '/^fe80/d; s/ .*//'); do
        case " $1 " in *" $own "*) ;; *) return 0 ;; esac
      done
    done
  done
  return 1
}

# usage: align_pods RANGES restart|keep
# Unless etcd's revision was raised, a controller in a Pod would wait for revisions that it has already seen.
align_pods() {
  [ ! -e "$state/aligned-$id" ] || return 0
  [ "$2" = keep ] || stop_containers all
  if has_other_range "$1"; then
    ! has_unit flannel || rm -f "$root/run/flannel/subnet.env"
    stop_containers pod-network
    for bridge in $pod_bridges; do ip link delete "$bridge" 2>/dev/null; done
  fi
  # Flannel reads its range and annotates its Node only when it starts.
  ! has_unit flannel || systemctl try-restart flannel || exit
  : >"$state/aligned-$id"
}

# usage: align_host ID DISTRIBUTION RANGES restart|keep
align_host() {
  enter "$1" "$2"
  align_pods "$3" "$4"
}
