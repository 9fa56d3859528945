# Prints what a host file needs beside the facts, each line after a word that says what it is. Writes nothing.
PATH="${PATH:-/bin}:/run/current-system/sw/bin:/usr/bin:/bin"

for disk in /sys/block/*; do
  name=${disk##*/}
  # Each path to an NVMe disk is a hidden device.
  ! grep -qsx 1 "$disk/hidden" || continue
  # The stick with the installer is a disk, too.
  case $(cat "$disk/removable" "$disk/ro" 2>/dev/null | tr -d '\n'):$(readlink -f "$disk") in
  00:*/usb*) continue ;;
  00:*) ;;
  *) continue ;;
  esac
  # The kernel may number disks differently at the next boot.
  device=/dev/$name
  for link in /dev/disk/by-id/*; do
    # Any other link, such as that of an LVM physical volume, may go away when the disk is wiped.
    case ${link##*/} in
    ata-* | cciss-* | memstick-* | mmc-* | nvme-* | pmem-* | scsi-* | virtio-* | wwn-*) ;;
    *) continue ;;
    esac
    [ "$(readlink -f "$link")" = "/dev/$name" ] && device=$link && break
  done
  echo "disk $name $device"
done

scan=$(nixos-generate-config --show-hardware-config --no-filesystems </dev/null 2>/dev/null) &&
  printf '%s\n' "$scan" | sed 's/^/scan /'
grep -qsw hypervisor /proc/cpuinfo || sed -n '/^vendor_id/ { s/.*: /processor /p; q; }' /proc/cpuinfo

# The drivers of common watchdogs, and of the buses that Intel's is on.
for module in hpwdt i2c_i801 i6300esb iTCO_wdt lpc_ich sp5100_tco wdat_wdt; do
  [ ! -e /dev/watchdog ] || [ ! -e /sys/module/$module/initstate ] || echo "watchdog $module"
done
[ ! -d /sys/module/zfs ] || timeout 5 zfs list -H -d 3 -o keylocation 2>/dev/null | sed -n 's/^prompt$/prompt zfs/p'

# usage: print_file FILE NAME
# Also prints the Nix files that it names, wherever they are.
printed=: count=0
print_file() {
  set -- "$(readlink -f "$1")" "$2"
  case $printed in *":$1:"*) return 0 ;; esac
  [ $((count += 1)) -le 200 ] && [ "$(wc -c <"$1")" -lt 131072 ] || return 0
  printed=$printed$1:
  printf 'file %s\n' "$2"
  sed 's/^/text /' "$1"
  echo
  for path in $(sed 's/#.*//' "$1" | grep -oE '[A-Za-z0-9._+-]*(/[A-Za-z0-9._+-]+)+'); do
    case $path in /*) ;; *) path=${1%/*}/$path ;; esac
    case $path in *.nix) ;; *) path=$path/default.nix ;; esac
    [ -f "$path" ] || continue
    path=$(readlink -f "$path")
    case $path in
    "$own"/*) print_file "$path" "${path#"$own"/}" ;;
    *) print_file "$path" "imported$path" ;;
    esac
  done
}

# The host's own configuration. It stays in memory unless the user has to take something from it.
own=$(readlink -f /etc/nixos)
[ ! -f /etc/nixos/hardware-configuration.nix ] || print_file /etc/nixos/hardware-configuration.nix hardware-configuration.nix
find -L /etc/nixos -type f -name '*.nix' ! -path '*/.*' ! -path '*/result/*' 2>/dev/null | sort |
  while IFS= read -r file; do print_file "$file" "${file#/etc/nixos/}"; done
