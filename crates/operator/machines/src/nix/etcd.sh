# Keeps a rollback from stopping or emptying a member of etcd, or from giving it an older binary than its data needs.
#
# Read before the guard, whose variables and functions it uses. The operator also sets:
#   etcd_layouts  one line for each distribution: etcd's data directory, then its units
#   leave_etcd    a script that removes the host's own member, and succeeds if it is none
#   holds_quorum  a script that succeeds if etcd needs that member until another one is back
#   etcd_version  a script that prints the version of that member's data
# shellcheck shell=sh disable=SC2034,SC2154

# The operator waits a minute for a host to come back after an unconfirmed change.
leave_seconds=50

# The longest time for which an unconfirmed change stays because etcd needs this member. It blocks all other changes of the host.
peer_seconds=300

# Whether SYSTEM has one of the UNITS that follow.
has_unit() {
  directory=$1/etc/systemd/system
  shift
  for unit in "$@"; do
    [ ! -e "$directory/$unit.service" ] || return 0
  done
  return 1
}

# Prints a line like those of $etcd_layouts if the new system describes its own distribution.
named_etcd_layout() {
  hooks=$system/etc/nico/kubernetes
  [ -f "$hooks/etcd-client" ] && [ -f "$hooks/units" ] || return 0
  echo "$(sed -n 's/^ *data-directory=//p' "$hooks/etcd-client" | sed -n '$p')" \
    "$(sed 's/\.service//g' "$hooks/units" | tr '\n' ' ')"
}

# Whether the new system runs Kubernetes with etcd data that SYSTEM would not run. An empty SYSTEM
# means that there is nothing to go back to.
would_abandon_etcd() {
  [ "$(readlink -f "$running")" = "$system" ] || return
  while read -r data units; do
    # k3s creates the directory before it joins; etcd creates `member` when it starts.
    # shellcheck disable=SC2086
    if [ -d "$data/member" ] && has_unit "$system" $units; then
      [ -n "$1" ] && has_unit "$1" $units || return 0
    fi
  done <<END
$etcd_layouts
$(named_etcd_layout)
END
  return 1
}

# Removes the host's own member. The cause of a failure is added to the report.
leave_etcd() {
  printf '%s\n' "$leave_etcd" | timeout -k 5 "$leave_seconds" sh -s >/dev/null 2>"$lock/leave" &&
    return
  {
    echo "the removal of the etcd member failed:"
    tail -n 5 "$lock/leave"
    cat "$lock/said" 2>/dev/null
  } >"$lock/said.new"
  mv "$lock/said.new" "$lock/said"
  return 1
}

holds_quorum() {
  printf '%s\n' "$holds_quorum" | timeout -k 5 20 sh -s >/dev/null 2>&1
}

etcd_version() {
  printf '%s\n' "$etcd_version" | timeout -k 5 20 sh -s 2>/dev/null
}

# The operator's rule in reversibility.rs, for the time in which the host decides alone.
has_upgraded_etcd() {
  [ -n "$etcd_before" ] && etcd_now=$(etcd_version) && [ -n "$etcd_now" ] && [ "$etcd_now" != "$etcd_before" ] &&
    [ "$(printf '%s\n' "$etcd_before" "$etcd_now" | sort -t. -n -k1,1 -k2,2 | sed 1q)" = "$etcd_before" ]
}

# Whether the host cannot go back. Sets `stays` to `etcd` or `upgrade` if its etcd member is the reason.
must_stay() {
  target=${before:-$before_profile}
  if has_upgraded_etcd; then
    stays=upgrade
    return
  fi
  # Another attempt at a system that failed and stayed has nothing better to go back to.
  if [ "$before" = "$system" ] && has_failed "$system" && [ "$cause" != not-confirmed ]; then
    target=''
  fi
  if would_abandon_etcd "$target"; then
    # The host may be locked out, and only the rollback lets anybody in again.
    [ "$cause" = not-confirmed ] && [ -n "$target" ] && leave_etcd && return 1
    stays=etcd
    return
  fi
  [ -z "$target" ]
}

# A reboot into the previous system would take the member out of etcd as a rollback does.
make_boot_default() {
  [ "$action" != test ] || return 0
  set_profile && switch_to "$system" boot && end_trial && return
  echo "the system could not be made the boot default: do not reboot the host" >>"$lock/said"
}
