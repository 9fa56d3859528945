# Prints what is installed on the disks of this host, one finding a line, fields separated by tabs:
#
#   uptime  SECONDS
#   mark    DISK  CHANGED  CONTENT          an installation by NICO
#   system  DISK  SINCE  running|present  NAME
#   unseen  DISK  DEVICE  TYPE  UUID        what could not be looked at
#   partition  DISK  DEVICE  LABEL
#   device  DISK  PATH                      for each path in the variable `devices` that exists
#   end
#
# Times are seconds since 1970. Read over stdin by any POSIX shell, as root. File systems that are
# not mounted are mounted read-only, without replaying their journals, where nobody else sees it:
# for that, the first argument says that the mounts of this shell are its own.

PATH="$PATH:/run/current-system/sw/bin:/usr/sbin:/sbin:/usr/bin:/bin"
export PATH
export LC_ALL=C
mounts=$1
mark=nio/installation

# Read to its end before anything runs: nothing in here can eat the rest of the script.
{

tab=$(printf '\t')

row() {
    line=$1
    shift
    for field in "$@"; do
        line="$line$tab$field"
    done
    printf '%s\n' "$line"
}

# The whole disk below a block device: below partitions, LVM, encryption and RAID.
disk_below() {
    below=$1
    while lower=$(ls "/sys/class/block/$below/slaves" | sed 1q) && [ -n "$lower" ]; do
        below=$lower
    done
    if [ -e "/sys/class/block/$below/partition" ]; then
        whole=$(readlink -f "/sys/class/block/$below")
        whole=${whole%/*}
        below=${whole##*/}
    fi
    printf '%s\n' "$below"
}

# The whole disk that a file is on; nothing when that is no block device.
disk_of() {
    device=$(readlink -f "$(df -P "$1" | awk 'NR == 2 { print $1 }')")
    [ ! -e "/sys/class/block/${device##*/}" ] || disk_below "${device##*/}"
}

changed() {
    stat -c %Y "$1"
}

# What a system calls itself. Links with an absolute target lead out of it.
name_of() {
    for release in "$1/etc/os-release" "$1/usr/lib/os-release"; do
        case $(readlink "$release") in
            /*) [ "$1" = / ] || continue ;;
        esac
        name=$(sed -n 's/^PRETTY_NAME=//p' "$release" | sed -e 's/^"\(.*\)"$/\1/' -e 1q)
        if [ -n "$name" ]; then
            printf '%s\n' "$name"
            return
        fi
    done
    if [ -e "$1/etc/NIXOS" ]; then
        profiles=$1/nix/var/nix/profiles
        system=$(readlink "$profiles/$(readlink "$profiles/system")")
        row "NixOS $(sed 1q "$1$system/nixos-version")"
    fi
}

# What is on DISK in the file system that is seen at ROOT: its marks, and its system.
look() {
    disk=$1
    root=${2%/}
    # A file system may be that of /, /var or /var/lib.
    for file in "$root/var/lib/$mark" "$root/lib/$mark" "$root/$mark"; do
        if [ -f "$file" ] && [ ! -L "$file" ]; then
            on=$disk
            [ "$3" != running ] || on=$(disk_of "$file")
            row mark "$on" "$(changed "$file")" "$(head -c 300 "$file" | sed 1q)"
        fi
    done
    name=$(name_of "$root/")
    if [ -n "$name" ] && [ -n "$disk" ]; then
        # The time at which it was given its identity, else that of the first activation.
        for file in "$root/etc/machine-id" "$root/etc/NIXOS" "$root/etc/hostname"; do
            if [ -s "$file" ] || [ "$file" = "$root/etc/NIXOS" ] && [ -e "$file" ]; then
                row system "$disk" "$(changed "$file")" "$3" "$name"
                break
            fi
        done
    fi
}

# Mounts DEVICE of TYPE at /tmp. A read-only mount can write all the same, as ext4 does when it ends
# the deletion of files; not to a read-only device, which a loop device makes of it.
mount_at_tmp() {
    case $2 in
        ext*) mount -t "$2" -o ro,noload,loop "$1" /tmp ;;
        btrfs) mount -t "$2" -o ro,norecovery "$1" /tmp ;;
        *) mount -t "$2" -o ro,norecovery,loop "$1" /tmp ;;
    esac
}

row uptime "$(sed 's/[. ].*//' /proc/uptime)"
look "$(disk_of /etc)" / running

printf '%s\n' "$devices" | while IFS= read -r path; do
    device=$(readlink -f "$path")
    [ ! -b "$device" ] || row device "$(disk_below "${device##*/}")" "$path"
done

for path in /sys/class/block/*; do
    name=${path##*/}
    case $name in
        loop* | ram* | zram* | sr* | fd*) continue ;;
    esac
    ! grep -qsx 1 "$path/hidden" || continue
    label=$(sed -n 's/^PARTNAME=//p' "$path/uevent")
    [ -z "$label" ] || row partition "$(disk_below "$name")" "$name" "$label"
    size=$(cat "$path/size")
    # What is part of LVM, of a RAID or of an encrypted disk is seen as the device above it.
    if [ "${size:-0}" = 0 ] || [ -n "$(ls "$path/holders")" ]; then
        continue
    fi
    disk=$(disk_below "$name")
    device=/dev/$name
    points=$(awk -v number="$(cat "$path/dev")" '$3 == number && $4 == "/" { print $5 }' \
        /proc/self/mountinfo)
    if [ -n "$points" ]; then
        printf '%s\n' "$points" | while read -r point; do
            [ "$point" = / ] || look "$disk" "$point" present
        done
        continue
    fi
    if ! command -v blkid >/dev/null; then
        row unseen "$disk" "$name" 'no program blkid'
        continue
    fi
    # blkid says nothing about a device that it cannot read, as about a blank one.
    if ! head -c 512 "$device" >/dev/null; then
        row unseen "$disk" "$name" unreadable
        continue
    fi
    tags=$(blkid -c /dev/null "$device")
    type=$(printf '%s\n' "$tags" | sed -n 's/.* TYPE="\([^"]*\)".*/\1/p')
    uuid=$(printf '%s\n' "$tags" | sed -n 's/.* UUID="\([^"]*\)".*/\1/p')
    case $type in
        '' | iso9660 | udf | squashfs | vfat | exfat | swap) ;;
        ext2 | ext3 | ext4 | xfs | btrfs | f2fs)
            if [ "$mounts" = own ] && mount_at_tmp "$device" "$type"; then
                look "$disk" /tmp present
                if [ "$type" = btrfs ]; then
                    for volume in /tmp/*/; do
                        look "$disk" "$volume" present
                    done
                fi
                umount /tmp
            else
                row unseen "$disk" "$name" "$type" "$uuid"
            fi
            ;;
        *) row unseen "$disk" "$name" "$type" "$uuid" ;;
    esac
done

row end

} </dev/null 2>/dev/null
