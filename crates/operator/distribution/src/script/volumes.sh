# shellcheck shell=sh disable=SC2154
# Finds and unmounts the volumes that another host may serve. Follows restart.sh.
#
# They are of two kinds. "shares" are network file systems, and "disks" are network block devices, on which a share may lie.

# usage: run_until TIME COMMAND...
# Unlike `timeout`, this does not wait for a command that is blocked in the kernel.
run_until() {
  limit=$1
  shift
  "$@" </dev/null >/dev/null 2>&1 &
  job=$!
  while grep -qs '^[0-9]* (.*) [^Z]' "/proc/$job/stat"; do
    [ "$(date +%s)" -lt "$limit" ] || { kill -KILL "$job" 2>/dev/null; return 124; }
    sleep 0.1
  done
  wait "$job"
}

# usage: is_network_disk DIRECTORY
# DIRECTORY is the disk's in sysfs. Encryption and multipath put other devices on top of a network disk.
is_network_disk() (
  case $(readlink -f "$1") in
  */session[0-9]*/* | */nvme-fabrics/* | */nvme-subsystem/* | */rbd[0-9]* | */nbd[0-9]* | */drbd[0-9]* | */ublkb[0-9]*) return 0 ;;
  esac
  for lower in "$1"/slaves/*; do
    [ ! -e "$lower" ] || ! is_network_disk "$lower" || return 0
  done
  return 1
)

# Sets $network_disks to their device numbers, and $host_volumes to the output of network_mounts for the host.
find_volumes() {
  network_disks=' '
  for disk in "$root"/sys/class/block/*; do
    ! is_network_disk "$disk" || network_disks="$network_disks$(cat "$disk/dev") "
  done
  host_volumes=$(network_mounts 1)
}

is_network_device_file() {
  numbers=$(stat -L -c '0x%t 0x%T' "$1" 2>/dev/null) || return
  case $network_disks in *" $((${numbers% *})):$((${numbers#* })) "*) return 0 ;; esac
  return 1
}

# usage: network_mounts PID
# Prints the kind, the device number and the path of each network volume that the process sees.
network_mounts() {
  sed -nE 's/^[^ ]+ [^ ]+ ([^ ]+) [^ ]+ ([^ ]+) .* - ([^ ]+) ([^ ]+) .*/\1 \3 \4 \2/p' "$root/proc/$1/mountinfo" |
    while read -r device type source path; do
      case $type:$network_disks in
      fuse.lxcfs:* | fuse.*overlayfs:*) ;;
      nfs:* | nfs4:* | cifs:* | smb3:* | ceph:* | lustre:* | fuse:* | fuse.*:*) echo "shares $device $path" ;;
      *" $device "*) echo "disks $device $path" ;;
      # Btrfs has a device number of its own.
      btrfs:*[0-9]*) ! is_network_device_file "$root$source" || echo "disks $device $path" ;;
      esac
    done
}

# usage: kubelet_mounts KIND
# Prints the device number and the path of each such volume that the kubelet or a CSI driver has mounted.
kubelet_mounts() {
  printf '%s\n' "$host_volumes" | sed -nE "s,^$1 (.*/(pods/[^/]+/volume(s|-subpaths)|plugins/kubernetes[.]io)/.*),\\1,p"
}

# usage: consumed_kind PID CONFIG
# Prints the kind of volume that a container has to leave before its server ends, or "none". CONFIG is its OCI configuration.
consumed_kind() {
  uid=$(value_of io.kubernetes.cri.sandbox-uid "$(cat "$2")")
  for kind in shares disks; do
    ! kubelet_mounts "$kind" | grep -qF "/pods/$uid/volumes/" || { echo "$kind"; return; }
  done
  for file in "$root"/var/lib/kubelet/pods/"$uid"/volumeDevices/*/* "$root"/var/lib/k0s/kubelet/pods/"$uid"/volumeDevices/*/*; do
    ! is_network_device_file "$file" || { echo disks; return; }
  done
  # A container whose mounts propagate to the host is a driver: it sees volumes without using them.
  grep -q '"rshared"' "$2" || mounted_kind "$@" | grep -m 1 . || echo none
}

# Finds what the kubelet has not mounted: a hostPath on a share, or a disk that the container has mounted by itself, as
# Longhorn's share manager does.
mounted_kind() {
  mounts=$(network_mounts "$1")
  # On a diskless host, the kubelet's own directory is on a share.
  own_device=$(printf '%s\n' "$mounts" | sed -n 's,^[a-z]* \(.*\) /etc/hosts$,\1,p')
  printf '%s\n' "$mounts" | while read -r kind device path; do
    case $kind:$path in
    shares:*) [ "$device" = "$own_device" ] || ! grep -qF "\"destination\":\"$path\"" "$2" || echo shares ;;
    disks:*/pods/* | disks:*/plugins/*) ;;
    disks:*) printf '%s\n' "$host_volumes" | grep -q "^disks $device " || echo disks ;;
    esac
  done
}

# usage: unmount_volumes KIND TIME
# Prints the mounts that had to be forced. A mount that a cancellation could not restore, such as one in fstab, is only flushed.
unmount_volumes() {
  host_volumes=$(network_mounts 1)
  for device in $(printf '%s\n' "$host_volumes" | sed -n "s/^$1 \\([^ ]*\\) .*/\\1/p" | sort -u); do
    { run_until "$2" unmount_device "$1" "$device" || force_device "$1" "$device"; } &
  done
  wait
}

# usage: paths_of KIND DEVICE
# A Pod's mount comes before the one from which it is bound.
paths_of() {
  kubelet_mounts "$1" | sed -n "s/^$2 //p" | sort -r
}

unmount_device() {
  # A container may hold a copy of the mount, so the unmount alone would not write the data.
  sync -f "$root$(printf '%s\n' "$host_volumes" | sed -n "s/^$1 $2 //p" | head -n 1)"
  for path in $(paths_of "$@"); do
    until umount -c -i "$root$path" || ! grep -qF " $path " "$root/proc/1/mountinfo"; do sleep 0.2; done
  done
}

# Otherwise systemd would wait for the volume's dead server.
force_device() {
  host_volumes=$(network_mounts 1)
  for path in $(paths_of "$@"); do
    umount -c -i -f -l "$root$path" </dev/null >/dev/null 2>&1 &
  done
  paths_of "$@" | head -n 1
}
