# shellcheck shell=sh disable=SC2154
# Restarts Kubernetes. Follows host.sh and hooks.sh.

is_running() {
  grep -qs '^[0-9]* (.*) [^Z]' "$root/proc/$1/stat"
}

# Ends the processes of the given static Pods, which the kubelet then starts again. Moving the
# manifests away would do the same, but an interruption would leave the control plane stopped.
stop_static_pods() {
  network=$(readlink "$root/proc/1/ns/net")
  pids=''
  for component; do
    [ -e "$manifests/$component.yaml" ] || continue
    # The kernel keeps 15 characters of a name.
    name=$(printf %.15s "$component")
    for process in "$root"/proc/[0-9]*; do
      { read -r comm <"$process/comm"; } 2>/dev/null || continue
      # An ordinary Pod may run the same binary, but in a network namespace of its own.
      if [ "$comm" = "$name" ] && [ "$(readlink "$process/ns/net")" = "$network" ]; then
        pids="$pids ${process##*/}"
        kill -TERM "${process##*/}"
      fi
    done
  done
  end_after_grace_period
}

# Waits for the processes $pids, and kills those that remain.
end_after_grace_period() {
  # By default, the grace period of a Pod.
  deadline=$(($(date +%s) + ${grace_period:-30}))
  for pid in $pids; do
    while is_running "$pid" && [ "$(date +%s)" -lt "$deadline" ]; do sleep 0.2; done
    ! is_running "$pid" || kill -KILL "$pid"
  done
}

stop_control_plane() {
  # The API server needs etcd to shut down cleanly.
  stop_static_pods kube-apiserver kube-controller-manager kube-scheduler
  stop_static_pods etcd
}

# A k0s controller and an agent count as started before they have written their certificates, which NICO reads next.
# The health check reports a service that does not get that far.
wait_for_certificates() {
  deadline=$((restarted + 90))
  while [ "$(date +%s)" -lt "$deadline" ] && ! has_written_certificates; do sleep 0.5; done
}

has_written_certificates() {
  if [ -e "$root/var/lib/k0s/pki/server.crt" ] && command -v k0s >/dev/null; then
    # k0s opens its status socket after it has started the API server.
    timeout 10 k0s status >/dev/null 2>&1
  else
    last=$root/var/lib/rancher/$distribution/agent/client-kubelet.crt
    [ ! -e "$last" ] || [ "$(date -r "$last" +%s)" -ge "$restarted" ]
  fi
}

restart_kubernetes() {
  delegate restart 540
  detect_distribution
  [ -n "$units" ] ||
    fail 'cannot restart Kubernetes: the host runs none of k3s, RKE2, k0s and kubeadm, and has' \
      "neither units nor restart in ${hooks#"$root"}"
  [ "$distribution" != kubeadm ] || units=${named_units:-kubelet}
  set --
  for unit in $units; do
    ! has_unit "$unit" || set -- "$@" "$unit.service"
  done
  # Some packages install the units of both roles; the unused one must not be started.
  if [ $# -gt 1 ]; then
    for unit; do
      shift
      [ "$(systemctl show --property=ActiveState --value "$unit")" = inactive ] || set -- "$@" "$unit"
    done
  fi
  [ $# != 0 ] || fail "cannot restart Kubernetes: none of its services is in use ($units)"
  # The generated flake moves the virtual IP to another node for this.
  ! has_unit virtual-ip || systemctl reload virtual-ip 2>/dev/null
  [ "$distribution" != rke2 ] || manifests=$root/var/lib/rancher/rke2/agent/pod-manifests
  # RKE2 starts only once its static Pods work, and leaves them running if their manifests are unchanged.
  [ "$distribution" != rke2 ] || stop_control_plane
  restarted=$(date +%s)
  systemctl restart "$@" || fail "cannot restart Kubernetes: systemctl restart $* failed"
  [ "$distribution" != kubeadm ] || stop_control_plane
  wait_for_certificates
}
