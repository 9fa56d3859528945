# shellcheck shell=sh disable=SC2154
# Restarts the services that read the join token from the host's files when the token changes.
#
# Kubernetes reads the token only when it starts. A token that is not in the Nix store does not
# change any unit, so NixOS would restart nothing and the servers would keep accepting the old token.
#
# Read before the guard, whose variables and functions it uses.

shown_files=/var/lib/nio/files

# Lists the services that were running when the token was replaced. The file outlives an activation
# that fails before their restart, and is gone after a reboot.
noted_readers=/run/nio/token-readers

invocation_of() {
  invocation=$(systemctl show --property=InvocationID --value "$1" </dev/null)
  [ -z "$invocation" ] || echo "$1=$invocation"
}

# Prints UNIT=INVOCATION for each service that was started and whose unit names the token's file.
token_readers() {
  for unit_file in /etc/systemd/system/*.service; do
    grep -qsF "$shown_files/join-token" "$unit_file" "$unit_file.d"/*.conf || continue
    invocation_of "${unit_file##*/}"
  done
}

# Notes the token's readers if the file set SET, which is about to be shown, has another token.
note_token_readers() {
  old_token=$shown_files/join-token new_token=${shown_files%/*}/$1/join-token
  if has_systemd && [ -e "$old_token" ] && [ -e "$new_token" ] && ! cmp -s "$old_token" "$new_token"; then
    token_readers >>"$noted_readers"
  fi
}

# usage: outdate CHANGE UNIT...
# Lets the next switch restart these services as if they had an old token, once for each change.
outdate() {
  ! grep -qsxF "$1" "$noted_readers.change" || return 0
  mkdir -p "${noted_readers%/*}" || return
  change=$1
  shift
  for unit; do invocation_of "$unit.service"; done >>"$noted_readers" && echo "$change" >"$noted_readers.change"
}

# Replaces the token among the shown files with the standard input. Its readers keep running until the next switch.
replace_token() {
  old_token=$shown_files/join-token
  [ -e "$old_token" ] || return 0
  cp -p "$old_token" "$old_token.$$" && cat >"$old_token.$$" || return
  if cmp -s "$old_token" "$old_token.$$"; then
    rm "$old_token.$$"
  else
    mkdir -p "${noted_readers%/*}" && token_readers >>"$noted_readers" && sync "$old_token.$$" &&
      mv "$old_token.$$" "$old_token" && sync "$shown_files/"
  fi
}

# usage: keep_token SYSTEM SET
# Gives the running system the token of the new one, so that no rollback returns a token that the cluster has replaced.
keep_token() {
  new_token=${shown_files%/*}/$2/join-token
  [ -e "$new_token" ] || new_token=$(token_in_store "$1")
  [ -e "$new_token" ] || return 0
  old_token=$(token_in_store "$running")
  if [ -n "$old_token" ]; then
    cmp -s "$old_token" "$new_token" || mount --bind "$new_token" "$old_token"
  else
    replace_token <"$new_token"
  fi || return
  # A server that has started with the old token has written it here, and exits while the file is newer than its datastore.
  touch -c -t 200001010000 /var/lib/rancher/k3s/server/cred/passwd /var/lib/rancher/rke2/server/cred/passwd
}

# Removes the mounts of `keep_token` and of a restore, unless the running system needs them. Nix can neither verify nor delete such a path.
unmount_tokens() {
  grep -E ' /nix/store/[^ ]*join-token |/nico-restore/token' /proc/self/mountinfo | while read -r _ _ _ _ target _; do
    name=${target#/nix/store/}
    [ "$name" != "$target" ] || continue
    closure=$(nix-store --query --requisites "$running") || continue
    case $closure in *"${name%%/*}"*) ;; *) umount --lazy "$target" ;; esac
  done
}

# Prints the file from which a system reads a token that was delivered with its flake.
token_in_store() {
  grep -ohsE '/nix/store/[^ ]*join-token' "$1"/etc/systemd/system/k3s.service "$1"/etc/systemd/system/rke2-*.service | sed 1q
}

# Prints the services that have not been restarted since the token was replaced.
outdated_token_readers() {
  [ ! -s "$noted_readers" ] || sort -u "$noted_readers" | while read -r noted; do
    [ "$(invocation_of "${noted%%=*}")" != "$noted" ] || echo "${noted%%=*}"
  done
}

# Like `switch_to`, but also restarts the readers of a replaced token or of changed settings that the switch has left running.
switch_with_token() {
  former=$(readlink -f "$running") settings_reader=''
  [ -z "$restarts" ] || [ "$former" = "$1" ] || settings_reader=$(invocation_of "$restarts.service")
  switch_to "$1" "$2"
  switched=$?
  case $switched in 0 | 2 | 4) ;; *) return "$switched" ;; esac
  remove_stale_links "$former"
  [ -z "$settings_reader" ] || echo "$settings_reader" >>"$noted_readers"
  unrestarted=''
  for reader in $(outdated_token_readers); do
    echo "restarting $reader, because the join token or a setting has changed" >>"$lock/log"
    # 4 is the exit code with which NixOS reports a failed unit.
    run_logged systemctl try-restart "$reader" || switched=4 unrestarted=$reader
  done
  [ -n "$unrestarted" ] || rm -f "$noted_readers"
  return "$switched"
}
