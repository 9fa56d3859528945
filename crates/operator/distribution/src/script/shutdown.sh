# shellcheck shell=sh disable=SC2034,SC2154
# Shuts a host down with its cluster. Follows restart.sh, pods.sh, pre_stop.sh, sidecars.sh and volumes.sh, and runs from a file.
#
# The kubelet stops before the containers do. So their Pods stay bound to the Node, and start again at the next boot.

# A line for each container: its process, namespace, stop signal and grace period, whether it is privileged, its Pod, its turn
# in that Pod, and the kind of network volume that it uses.
containers=${0%/*}/containers

# What has gone wrong in the current step.
problems=${0%/*}/problems

# usage: bundled_tool ctr|kubectl
bundled_tool() {
  command -v "$1" && return
  case $distribution in
  k3s | k0s)
    # shellcheck disable=SC2086
    echo "$(command -v "$distribution" || unit_text $units | grep -oE "/[^ \"=]*/bin/$distribution" | head -n 1) $1"
    ;;
  rke2) echo "$root/var/lib/rancher/rke2/bin/$1" ;;
  *) echo false ;;
  esac
}

# usage: locate_container PID
locate_container() {
  shim=$root/proc/$(sed -n 's/^PPid:.//p' "$root/proc/$1/status")
  bundle=$(grep -lsx "$1" "$shim"/cwd/../*/init.pid) && bundle=${bundle%/*} &&
    ! grep -q '"io.kubernetes.cri.container-type":"sandbox"' "$bundle/config.json"
}

# usage: describe_container PID
describe_container() {
  locate_container "$1" || return 0
  config=$(cat "$bundle/config.json")
  namespace=$(value_of io.kubernetes.cri.sandbox-namespace "$config")
  pod=${namespace:-default}/$(value_of io.kubernetes.cri.sandbox-name "$config")
  turn=$(turn_of "$pod" "$(value_of io.kubernetes.cri.container-name "$config")")
  rights=ordinary
  ! grep -q CAP_SYS_ADMIN "$bundle/config.json" || rights=privileged
  socket=$(value_of ' -address' "$(tr '\0' ' ' <"$shim/cmdline")")
  # shellcheck disable=SC2086
  details=$(timeout 5 $ctr --address "$socket" --namespace k8s.io containers info "${bundle##*/}" 2>/dev/null)
  details=$details$(values_of '"value' "$details" | base64 -d 2>/dev/null | tr -d '\0')
  case $details in *preStopHandler*) printf '%s\n' "$details" >"$containers-$1" ;; esac
  signal=$(value_of '"StopSignal' "$details")
  grace_period=$(value_of io.kubernetes.pod.terminationGracePeriod "$details")
  signal=${signal#SIG}
  echo "$1 ${namespace:-default} ${signal:-TERM} ${grace_period:-30} $rights $pod $turn $(consumed_kind "$1" "$bundle/config.json")"
}

# k3s, RKE2 and k0s take containerd down with them, so it is asked first.
stop_kubelet() {
  [ ! -e "$containers" ] || return 0
  detect_distribution
  [ "$distribution" != kubeadm ] || units=${named_units:-kubelet}
  run_until $(($(date +%s) + seconds / 10)) list_sidecars
  ctr=$(bundled_tool ctr)
  for pid in $(container_processes); do
    # A busy host uses the defaults once it has spent a third of its time.
    [ $(((end - $(date +%s)) * 3)) -ge $((seconds * 2)) ] || ctr=false
    describe_container "$pid"
  done >"$containers.$$"
  for name in $units; do
    # A cancellation starts these units again.
    [ "$(systemctl show --property=ActiveState --value "$name")" = inactive ] || echo "$name" >>"${0%/*}/units"
    ! has_unit "$name" || timeout "$((seconds / 4 + 1))" systemctl stop "$name" ||
      systemctl kill --kill-who=main --signal=KILL "$name"
  done
  mv "$containers.$$" "$containers"
}

# As with the kubelet, the hook and the wait for its turn are part of a container's grace period, and leave it two seconds. Of a
# period that is cut short, the hook gets half.
end_container() {
  hook_period=$grace_period began=$(date +%s)
  [ "$grace_period" -le "$left" ] || grace_period=$left hook_period=$((left / 2))
  is_running "$pids" || return 0
  if [ "$hook_period" -gt 0 ] && mv "$containers-$pids" "$containers-$pids.begun"; then
    run_until $((began + hook_period + 1)) pre_stop "$pids" "$hook_period" "$containers-$pids.begun"
  fi
  await_turn "$pod" "$turn" $((began + grace_period))
  [ "$grace_period" -le 0 ] || grace_period=$((grace_period + began - $(date +%s)))
  [ "$grace_period" -ge 2 ] || [ "$left" -le 0 ] || grace_period=2
  kill "-$signal" "$pids" && end_after_grace_period
}

# usage: is_part_of shares|disks|workloads|all
# A namespace with a privileged container may provide the network or the volumes of the others, also to other hosts.
is_part_of() {
  case $1 in
  shares | disks) grep -q " $pod [0-9]* $1\$" "$containers" ;;
  workloads) [ "$namespace" != kube-system ] && ! grep -q " $namespace .* privileged " "$containers" ;;
  esac
}

# usage: end_containers GROUP TIME
end_containers() {
  left=$(($2 - $(date +%s)))
  # shellcheck disable=SC2094 # The file is only read.
  while read -r pids namespace signal grace_period _ pod turn _; do
    ! is_part_of "$1" || end_container >/dev/null 2>&1 &
  done <"$containers"
  wait
}

# usage: uses_volumes KIND
uses_volumes() {
  ! kubelet_mounts "$1" | grep -q . || return 0
  if [ -e "$containers" ]; then
    grep -q " $1\$" "$containers"
    return
  fi
  # Most hosts have no such volume at all.
  [ "$network_disks" != ' ' ] || [ -n "$host_volumes" ] || return 1
  for pid in $(container_processes); do
    ! locate_container "$pid" || [ "$(consumed_kind "$pid" "$bundle/config.json")" != "$1" ] || return 0
  done
  return 1
}

# usage: release_volumes KIND [TIME]
# On a host without such volumes, Kubernetes goes on running. The unmount gets the last quarter of the time.
release_volumes() {
  [ ! -e "$containers-$1" ] && uses_volumes "$1" || return 0
  released_by=${2:-$end}
  stop_kubelet
  end_containers "$1" $((released_by - (released_by - $(date +%s)) / 4))
  unmount_volumes "$1" "$released_by" | sed 's/.*/the volume at & was not unmounted in time/' >>"$problems"
  : >"$containers-$1"
}

# The volumes have been released on all hosts, unless NICO was late or gone.
stop_pods() {
  stop_kubelet
  for kind_in_turn in shares disks; do
    release_volumes "$kind_in_turn" $((($(date +%s) + end) / 2))
  done
  end_containers workloads "$end"
  flush
}

stop_everything() {
  stop_pods
  end_containers all "$end"
  flush
}

# A volume whose server is gone blocks `sync`, so that gets only a part of the remaining time.
flush() {
  run_until $(($(date +%s) + 1 + (end - $(date +%s)) / 5)) sync
  return 0
}

# Shims ignore the signal with which systemd ends the last processes, and it would wait 90 seconds for them.
kill_containers() {
  for pid in $(container_processes) $(shim_processes); do kill -KILL "$pid"; done
}

# usage: step SECONDS FUNCTION [ARGUMENT]
# The last container's two seconds may lie beyond that time.
step() {
  seconds=$1 end=$(($(date +%s) + $1))
  shift
  # A cancellation removes this script, and then waits for this process.
  echo $$ >"${0%/*}/step"
  [ -e "$0" ] || fail 'the stop is canceled'
  : >"$problems"
  run_until $((end + 3)) with_volumes "$@" || echo 'the host has not finished in time' >>"$problems"
  ! grep . "$problems" >&2
}

with_volumes() {
  find_volumes
  "$@"
}

# usage: power_off SECONDS
power_off() {
  step "$1" stop_everything
  run_until $(($(date +%s) + 3)) kill_containers
  systemctl --no-block poweroff
}

# usage: detach UNIT DELAY SECONDS
detach() {
  systemctl is-active --quiet "$1.timer" ||
    systemd-run --quiet --unit="$1" --on-active="$2" --timer-property=AccuracySec=100ms --setenv="PATH=$PATH" \
      /bin/sh "$0" power_off "$3"
}

# usage: schedule DELAY SECONDS
# The API may be down when the host's turn comes, so it is also asked now.
schedule() {
  detach nico-shutdown-deadline "$@" || return
  list_sidecars </dev/null >/dev/null 2>&1 &
}
