#!/bin/sh
# A simulated switch-to-configuration that copies kernels to /boot like the boot loader installers
# of NixOS. That of systemd-boot removes obsolete kernels first, and that of GRUB removes them last.
# The system's file `loader` contains the name of the boot loader and its configurationLimit.
set -eu
system=$(readlink -f "$0")
system=${system%/bin/switch-to-configuration}
echo "$1 $system" >>/var/log/switches
if [ "$1" != boot ]; then
  ln -sfn "$system" /run/current-system
  exit
fi

read -r loader limit <"$system/loader"
directory=/boot/EFI/nixos suffix=.efi
[ "$loader" != grub ] || directory=/boot/kernels suffix=''
mkdir -p "$directory"
kernels=$(printf '%s\n' /nix/var/nix/profiles/system-*-link | sort -t - -k 2 -n | tail -n "$limit" |
  while read -r generation; do readlink -f "$generation/kernel"; done)

remove_obsolete() {
  for file in "$directory"/*; do
    name=${file##*/}
    echo "$kernels" | grep -qxF "/nix/store/${name%"$suffix"}" || rm -f "$file"
  done
}

[ "$loader" = grub ] || remove_obsolete
for kernel in $kernels; do
  copy=$directory/${kernel##*/}$suffix
  [ ! -e "$copy" ] || continue
  if ! cp "$kernel" "$copy.tmp"; then
    echo "Failed to install bootloader" >&2
    exit 1
  fi
  mv "$copy.tmp" "$copy"
done
remove_obsolete
