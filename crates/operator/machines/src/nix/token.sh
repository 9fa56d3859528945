# shellcheck shell=sh disable=SC2154
# Restarts the services that read the join token from the host's files when the token changes.
#
# Kubernetes reads the token only when it starts. A token that is not in the Nix store does not
# change any unit, so NixOS would restart nothing and the servers would keep accepting the old token.
#
# Read before the guard, whose variables and functions it uses.

has_new_token() {
  [ -n "$files" ] && [ -n "$files_before" ] || return
  old_token=${shown_files%/*}/$files_before/join-token new_token=${shown_files%/*}/$files/join-token
  [ -e "$old_token" ] && [ -e "$new_token" ] && ! cmp -s "$old_token" "$new_token"
}

# Prints UNIT=INVOCATION for each service whose unit names the token's file.
token_readers() {
  for unit_file in /etc/systemd/system/*.service; do
    grep -qsF "$shown_files/join-token" "$unit_file" "$unit_file.d"/*.conf || continue
    printf '%s=%s ' "${unit_file##*/}" "$(systemctl show --property=InvocationID --value "${unit_file##*/}")"
  done
}

# Like `switch_to`, but also restarts the readers of a changed token that the switch has left running.
switch_with_token() {
  if ! has_new_token || ! has_systemd; then
    switch_to "$1" "$2"
    return
  fi
  earlier_readers=$(token_readers)
  switch_to "$1" "$2"
  switched=$?
  case $switched in 0 | 2 | 4) ;; *) return "$switched" ;; esac
  for reader in $(token_readers); do
    contains "$earlier_readers" "$reader" || continue
    echo "restarting ${reader%=*}, because the join token has changed" >>"$lock/log"
    # 4 is the exit code with which NixOS reports a failed unit.
    run_logged systemctl try-restart "${reader%=*}" || switched=4
  done
  return "$switched"
}
