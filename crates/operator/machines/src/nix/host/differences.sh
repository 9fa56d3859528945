# shellcheck shell=sh
# Prints the parts in which the system $1 differs from the running one. The preview derives the same names by evaluation.
set -u
export LC_ALL=C PATH="${PATH:-/bin}:/run/current-system/sw/bin:/usr/bin:/bin"
old=$(readlink -e /run/current-system) || exit
new=$1
[ -d "$old/etc" ] && [ -d "$new/etc" ] || exit

# Prints the activation script without the hashes of what is compared separately, and of the list of users.
activation() {
  sed -E "s,$1,,g; s,/[a-z0-9]{32}-(etc|etc-lowerdir|etc-metadata\.erofs|system-path|users-groups\.json)([^A-Za-z0-9._-]|$),\2,g" "$1/activate"
}

# Prints the packages whose programs are removed or replaced.
lost_packages() {
  for program in "$old"/sw/bin/* "$old"/sw/sbin/*; do
    # shellcheck disable=SC3013
    [ ! -e "$program" ] || [ "$program" -ef "$new${program#"$old"}" ] || readlink "$program" || readlink -e "$program"
  done | sed -E 's,^.*/[a-z0-9]{32}-([^/]*).*,\1,; s,.*/,,; s/-[0-9].*//; s/^/package:/'
}

compare_entries() {
  for entry in "$old/$1"* "$old/$1".[!.]*; do compare "${entry#"$old"/}"; done
  for entry in "$new/$1"* "$new/$1".[!.]*; do
    entry=${entry#"$new"/}
    [ -e "$old/$entry" ] || [ -L "$old/$entry" ] || compare "$entry"
  done
}

compare() {
  # shellcheck disable=SC3013
  [ ! "$old/$1" -ef "$new/$1" ] || return 0
  [ -e "$old/$1" ] || [ -e "$new/$1" ] || [ -L "$old/$1" ] || [ -L "$new/$1" ] || return 0
  case $1 in
  # These follow from the other parts, or have no effect on a running host.
  bin | boot.json | dry-activate | extra-dependencies | init | nixos-version | prepare-root | specialisation | units) ;;
  etc-basedir | etc-metadata-image) ;;
  activate) [ "$(activation "$old")" = "$(activation "$new")" ] || echo activation ;;
  etc | etc/systemd/system) compare_entries "$1/" ;;
  *)
    if [ ! -L "$old/$1" ] && [ ! -L "$new/$1" ] && [ ! -f "$old/$1" ] && [ ! -f "$new/$1" ]; then
      compare_entries "$1/"
    elif [ ! -L "$old/$1" ] || [ "$(readlink "$old/$1")" != "$(readlink "$new/$1")" ]; then
      cmp -s "$old/$1" "$new/$1" 2>/dev/null || echo "$1"
    fi
    ;;
  esac
}

{
  compare_entries ''
  lost_packages
} </dev/null |
  sed -E 's,^etc/systemd/system/(.*)\.d/.*,\1,; s,^etc/systemd/system/(.*/)?,,; s,^etc/,/&,; s,^sw/.*,sw,; s/\.(mode|uid|gid)$//' |
  sort -u | sed 's/^/differs: /'
