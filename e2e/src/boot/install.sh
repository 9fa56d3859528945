#!/bin/sh
# Writes a boot entry for each generation of each profile, as the builders of NixOS do.
#
# usage: install.sh DEFAULT-SYSTEM
set -eu
cd /boot
mkdir -p kernels
rm -f loader/entries/nixos-*
[ ! -d grub ] || echo 'serial; terminal_output serial; load_env; set timeout=1' >grub/grub.cfg
number=0
for link in "$1" /nix/var/nix/profiles/system-*-link /nix/var/nix/profiles/system-profiles/*-link; do
  [ -e "$link/kernel" ] || continue
  # shellcheck disable=SC2046
  set -- $(readlink -f "$link/kernel" "$link/initrd" "$link/init")
  for file in "$1" "$2"; do [ -e "kernels/${file##*/}" ] || cp "$file" kernels; done
  set -- "${link##*/}" "/kernels/${1##*/}" "init=$3 $(cat "$link/kernel-params" 2>/dev/null || true)" "/kernels/${2##*/}"
  if [ -d grub ]; then
    printf 'menuentry "%s" {\n  linux %s %s\n  initrd %s\n}\n' "$@" >>grub/grub.cfg
  else
    printf 'title %s\nlinux %s\noptions %s\ninitrd %s\nsort-key nixos' "$@" >loader/entries/nixos-$number.conf
  fi
  number=$((number + 1))
done
if [ -d grub ]; then grub-editenv grub/grubenv list >/dev/null; else echo 'default nixos-0.conf' >loader/loader.conf; fi
