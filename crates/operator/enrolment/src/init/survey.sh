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

# The host's own configuration. It stays in memory unless the user has to take something from it.
find -L /etc/nixos -type f -name '*.nix' -size -256 ! -path '*/.*' ! -path '*/result/*' 2>/dev/null | sort | head -n 200 |
  while IFS= read -r file; do
    printf 'file %s\n' "${file#/etc/nixos/}"
    sed 's/^/text /' "$file"
    echo
  done
