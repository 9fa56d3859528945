# shellcheck shell=sh disable=SC2154
# Watches a control plane start, and explains why it does not. Follows fence.sh and maintenance.sh.

# usage: fail_with_log PROBLEM FILE
# Prints the line of a program's log that names the cause, the problem, and the end of the log.
fail_with_log() {
  tr -cd '[:print:]\n' <"$2" | sed -E 's/^[0-9T:.+Z-]+ std(out|err) [FP] //' | grep . | cut -c1-1000 >"$work/lines"
  cause=$(grep -E 'level=fatal|"level":"(fatal|panic)"|^panic: |^[Ee]rror|^flag provided' "$work/lines" | sed -n '$p')
  [ -n "$cause" ] || cause=$(sed -n '$p' "$work/lines")
  { printf '%s\n' "$cause" "$1" | fold -s -w 400 && tail -n 4 "$work/lines" | grep -vxF -e "$cause" | cut -c1-200; } | grep . >&2
  exit 1
}

# usage: fail_with_journal PROBLEM
fail_with_journal() {
  journalctl --sync
  journalctl --output cat --lines 2000 --since "@$entered" "_SYSTEMD_UNIT=${units%% *}.service" >"$work/journal"
  fail_with_log "$1" "$work/journal"
}

refuse_crash_loop() {
  restarts=$(systemctl show --property=NRestarts --value "${units%% *}")
  [ "${restarts:-0}" -lt 5 ] || fail_with_journal "${units%% *} has crashed $restarts times"
  # Each start of a static Pod has its own log. The first two are from before the restore, and from its first start.
  for component in etcd kube-apiserver; do
    # shellcheck disable=SC2012
    log=$(ls -t "$root/var/log/pods/kube-system_$component"-*/"$component"/*.log 2>/dev/null | sed 1q)
    previous=$(sed -n '$p' "$work/$component.logs" 2>/dev/null)
    [ "$log" != "$previous" ] || continue
    echo "$log" >>"$work/$component.logs"
    [ "$(wc -l <"$work/$component.logs")" -lt 5 ] || fail_with_log "$component keeps crashing" "$previous"
  done
}

# usage: is_started COMMAND...
is_started() {
  refuse_crash_loop
  locate_etcd
  # A snapshot keeps its alarms. A recovery has no other data, so it goes on even if etcd stays full.
  [ -z "$(full_members 1)" ] || (reclaim_space) || [ ! -e "$state/backup-$id" ] || exit
  "$@"
}

wait_for_api() {
  wait_for 300 'its API server is not ready' is_started is_api_ready
}

has_ended() {
  ! is_running "$1"
}

run_init_hook() {
  (run_hook init 600 || fail_with_log "$error" "$work/init.err") >"$work/init.failure" 2>&1 9>&- &
  init=$!
  wait_for 660 'the hook init has not ended' is_started has_ended "$init"
  wait "$init" || fail "$(cat "$work/init.failure")"
}
