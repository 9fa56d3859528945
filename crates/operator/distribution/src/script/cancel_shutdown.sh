# shellcheck shell=sh disable=SC2154
# Undoes shutdown.sh on a host that has not begun to power off. Follows host.sh.

# usage: cancel_shutdown SCRIPT
cancel_shutdown() {
  readonly shutdown_files="${1%/*}"
  systemctl stop nico-shutdown-deadline.timer 2>/dev/null
  for unit in nico-shutdown-deadline.service nico-shutdown.timer nico-shutdown.service; do
    ! systemctl is-active --quiet "$unit" || fail 'the host is already shutting down'
  done
  # Without the script, a late request stops nothing.
  rm -f "$1"
  # A step that has begun ends by its own deadline.
  step=$(cat "$shutdown_files/step" 2>/dev/null)
  while [ -n "$step" ] && grep -qsaF "$1" "/proc/$step/cmdline"; do sleep 0.2; done
  set -- "$shutdown_files"/containers*
  [ ! -e "$1" ] || start_kubelet
  rm -f "$shutdown_files"/containers* "$shutdown_files/units" "$shutdown_files/sidecars"
}

start_kubelet() {
  detect_distribution
  [ "$distribution" != kubeadm ] || units=${named_units:-kubelet}
  set --
  for name in $units; do
    # Some packages install the units of both roles. An earlier release has not noted which one it has stopped.
    if [ -e "$shutdown_files/units" ]; then
      ! grep -qx "$name" "$shutdown_files/units" || set -- "$@" "$name"
    elif has_unit "$name" && systemctl is-enabled --quiet "$name"; then
      set -- "$@" "$name"
    fi
  done
  [ $# = 0 ] || systemctl start --no-block "$@" || fail "cannot start $*"
}
