# shellcheck shell=sh
# Prints which host this is and what it runs, as the path of the running system followed by lines
# of a name and a value. Changes nothing and needs no privileges.
# The caller sets `owner_file`.
show() {
  value=''
  [ ! -r "$2" ] || read -r value <"$2"
  echo "$1 $value"
}
[ ! -L /run/current-system ] || readlink -f /run/current-system
[ ! -L /nix/var/nix/profiles/system ] || echo "profile $(readlink -f /nix/var/nix/profiles/system)"
show boot /proc/sys/kernel/random/boot_id
show machine /etc/machine-id
show owner "${owner_file:?}"
