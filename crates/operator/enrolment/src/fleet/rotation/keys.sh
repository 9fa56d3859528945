# shellcheck shell=sh
# Edits the authorized keys in the user's home directory. NixOS does not rewrite that file, so the new key survives
# the activation of an older system.
#
# usage: authorize NEW OLD...  adds the public key NEW
#        revoke NEW OLD...     removes the public keys OLD
set -eu
umask 077
export LC_ALL=C
action=$1 new=$2
shift 2
file=$HOME/.ssh/authorized_keys

# Prints the lines of files that authorize a key. usage: lines_with KEY FILE...
lines_with() {
  key=$1
  shift
  cat "$@" 2>/dev/null | grep -av '^[[:space:]]*#' | grep -aF "$key"
}

authorize() {
  ! lines_with "$new" "$file" >/dev/null || return 0
  # The new key inherits restrictions such as from="...".
  options=''
  for old; do
    if line=$(lines_with "$old" "$file" "/etc/ssh/authorized_keys.d/$(id -un)"); then
      options=${line%%"$old"*}
      break
    fi
  done
  mkdir -p "${file%/*}"
  printf '\n%s%s nico\n' "$options" "$new" >>"$file"
}

# Replaces each file atomically, so that an interruption or a full disk cannot lose the new key.
revoke() {
  patterns=$(for old; do echo "${old#* }"; done)
  for path in "$file" "${file}2"; do
    grep -aqsF "$patterns" "$path" || continue
    path=$(readlink -f "$path")
    copy=$path.nico.$$
    trap 'rm -f "$copy"' EXIT
    cp -p "$path" "$copy"
    grep -avF "$patterns" "$path" >"$copy" || [ $? = 1 ]
    [ "$(lines_with "$new" "$copy")" = "$(lines_with "$new" "$path")" ]
    sync "$copy" 2>/dev/null || sync
    mv "$copy" "$path"
  done
}

case $action in
authorize) authorize "$@" ;;
revoke) revoke "$@" ;;
esac
