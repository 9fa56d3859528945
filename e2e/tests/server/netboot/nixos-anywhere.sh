#!/bin/sh
# Stands in for nixos-anywhere on a host without disks. Like the real one, it keeps the host key, and ends once the
# host is down.
set -eu
while [ $# -gt 0 ]; do
  case $1 in
  --store-paths) system=$3 ;;
  --target-host) host=$2 ;;
  --extra-files) extra=$2 ;;
  esac
  shift
done
nix --extra-experimental-features nix-command copy --to "ssh://$host" "$system"
tar -C "$extra" -cpf- . | ssh "$host" tar -C / -xf- --no-same-owner
ssh "$host" nix-env -p /nix/var/nix/profiles/system --set "$system"
ssh "$host" 'sed -i /VARIANT_ID/d /etc/os-release && touch /run/reboot'
while ssh -o ConnectTimeout=1 -o ServerAliveInterval=1 "$host" test -e /run/reboot; do sleep 0.1; done
