# shellcheck shell=sh disable=SC2154
# Restarts the services that read the join token from the host's files when the token changes.
#
# Kubernetes reads the token only when it starts. A token that is not in the Nix store does not
# change any unit, so NixOS would restart nothing and the servers would keep accepting the old token.
#
# Read before the guard, whose variables and functions it uses.

# Lists the services that were running when the token was replaced. The file outlives an activation
# that fails before their restart, and is gone after a reboot.
noted_readers=/run/nio/token-readers

# Prints UNIT=INVOCATION for each service that was started and whose unit names the token's file.
token_readers() {
  for unit_file in /etc/systemd/system/*.service; do
    grep -qsF "$shown_files/join-token" "$unit_file" "$unit_file.d"/*.conf || continue
    invocation=$(systemctl show --property=InvocationID --value "${unit_file##*/}")
    [ -z "$invocation" ] || echo "${unit_file##*/}=$invocation"
  done
}

# Notes the token's readers if the file set SET, which is about to be shown, has another token.
note_token_readers() {
  old_token=$shown_files/join-token new_token=${shown_files%/*}/$1/join-token
  if has_systemd && [ -e "$old_token" ] && [ -e "$new_token" ] && ! cmp -s "$old_token" "$new_token"; then
    token_readers >>"$noted_readers"
  fi
}

# Prints the services that have not been restarted since the token was replaced.
outdated_token_readers() {
  [ ! -s "$noted_readers" ] || token_readers | grep -xFf "$noted_readers" | cut -d= -f1
}

# Like `switch_to`, but also restarts the readers of a replaced token that the switch has left running.
switch_with_token() {
  switch_to "$1" "$2"
  switched=$?
  case $switched in 0 | 2 | 4) ;; *) return "$switched" ;; esac
  unrestarted=''
  for reader in $(outdated_token_readers); do
    echo "restarting $reader, because the join token has changed" >>"$lock/log"
    # 4 is the exit code with which NixOS reports a failed unit.
    run_logged systemctl try-restart "$reader" || switched=4 unrestarted=$reader
  done
  [ -n "$unrestarted" ] || rm -f "$noted_readers"
  return "$switched"
}
