# shellcheck shell=sh
# The host's side of a copy.
#
# usage: survey SYSTEM PATHS
#                        prints which of the PATHS the host lacks, and what it can use
#        missing         reads paths, and prints those that the host lacks, each with the KiB that have arrived of it
#        ask             reads paths, and exits with 124 if the binary caches do not respond in time
#        substitute      reads paths, and downloads those that the caches have
#        import          reads compressed paths
PATH="${PATH:-/bin}:/run/current-system/sw/bin:/nix/var/nix/profiles/default/bin:/usr/bin:/bin"
realise='nix-store --realise --ignore-unknown --keep-going --option stalled-download-timeout 30 --option download-attempts 2'

missing() {
  paths=$(xargs nix-store --check-validity --print-invalid) || return
  for path in $paths; do
    arrived=0
    [ ! -e "$path" ] || arrived=$(du -sk "$path" 2>/dev/null | cut -f 1)
    echo "$path ${arrived:-0}"
  done
}

# shellcheck disable=SC2086
case $1 in
survey)
  # The garbage collector ignores this root until the system has arrived.
  readlink -f /run/current-system /nix/var/nix/profiles/system | grep -qxF "$2" || ln -sfn "$2" /nix/var/nix/gcroots/nio-built
  ! command -v zstd >/dev/null || echo 'has zstd'
  sed -n 's/^\(extra-\)\{0,1\}substituters *=/caches /p' /etc/nix/nix.conf 2>/dev/null
  ! echo "$3" | missing || echo complete
  ;;
missing) missing ;;
ask) timeout -k 5 30 xargs $realise --dry-run ;;
substitute) xargs $realise --option connect-timeout 10 ;;
import) zstd -d | nix-store --import >/dev/null ;;
esac
