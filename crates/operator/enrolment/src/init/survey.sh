# Prints what a host file needs beside the facts, each line after a word that says what it is. Writes nothing.
PATH="${PATH:-/bin}:/run/current-system/sw/bin:/usr/bin:/bin"

for disk in /sys/block/*; do
  name=${disk##*/}
  # The stick with the installer is a disk, too.
  case $(cat "$disk/removable" "$disk/ro" 2>/dev/null | tr -d '\n'):$(readlink -f "$disk") in
  00:*/usb*) continue ;;
  00:*) ;;
  *) continue ;;
  esac
  # The kernel may number disks differently at the next boot.
  device=/dev/$name
  for link in /dev/disk/by-id/*; do
    [ "$(readlink -f "$link")" = "/dev/$name" ] && device=$link && break
  done
  echo "disk $name $device"
done

{ cat /etc/nixos/hardware-configuration.nix || nixos-generate-config --show-hardware-config; } 2>/dev/null |
  sed 's/^/hardware /'
echo
grep -sE '^\s*(boot\.loader\.|boot\.initrd\.luks\.|system\.stateVersion)[^#]*;\s*(#.*)?$' /etc/nixos/configuration.nix |
  sed 's/^/setting /'
[ ! -e /boot/loader/loader.conf ] || echo "loader systemd-boot"
