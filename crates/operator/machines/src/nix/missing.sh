# Reads store paths, and prints those that are not valid here, each with the KiB that have arrived of it.
PATH="${PATH:-/bin}:/run/current-system/sw/bin:/nix/var/nix/profiles/default/bin:/usr/bin:/bin"
missing=$(xargs nix-store --check-validity --print-invalid) || exit
for path in $missing; do
  arrived=0
  [ ! -e "$path" ] || arrived=$(du -sk "$path" 2>/dev/null | cut -f 1)
  echo "$path ${arrived:-0}"
done
