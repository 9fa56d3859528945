#!/bin/sh
# The first process of a host: builds its file system, leaves the real one, activates the system
# of the profile, and becomes systemd, or sshd alone.
#
# usage: boot.sh ROOT DISK NICO INIT CONTAINERS [GROUP…]
#   ROOT  an empty directory, where the file system is put together
#   DISK  what the host keeps over a reboot: nix, etc, var, root, home, tmp
#   NICO  the nico binary
#   INIT  systemd or sshd
#   CONTAINERS  a directory with prepare.sh if the host runs containers, otherwise empty
#   GROUP the control groups of the host; systemd needs one in cgroup v2
#
# Runs as pid 1 of a new pid namespace, with its own mount, network and uts namespaces. What a
# host writes ends in DISK or in memory: of the real file system it has only /usr and a few
# directories of /etc, read-only, and after pivot_root it cannot even name the rest.
set -eu

root=$1 disk=$2 nico=$3 init=$4 containers=$5
shift 5
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root

# The parent process stays outside: a cgroup v2 that has processes cannot enable controllers for its
# children.
for group in "$@"; do
  echo 0 >"$group/cgroup.procs"
done

bind() {
  mount --bind "$1" "$2"
}

bind_read_only() {
  mount --bind "$1" "$2"
  mount -o remount,bind,ro "$2"
}

mount -t tmpfs -o mode=0755 root "$root"

for path in usr bin sbin lib lib32 lib64 libx32; do
  if [ -L "/$path" ]; then
    cp -P "/$path" "$root/$path"
  elif [ -d "/$path" ]; then
    mkdir "$root/$path"
    bind_read_only "/$path" "$root/$path"
  fi
done

for path in nix etc var root home tmp; do
  mkdir "$root/$path"
  bind "$disk/$path" "$root/$path"
done
chmod 1777 "$root/tmp"
# A test can add a boot loader: install.sh writes its entries, and select.sh chooses one.
[ ! -d "$disk/boot" ] || { mkdir "$root/boot" && bind "$disk/boot" "$root/boot"; }

# Debian's programs look these up: links to mawk and others, shared libraries, certificates.
for path in alternatives ld.so.cache ssl; do
  if [ -d "/etc/$path" ]; then
    mkdir -p "$root/etc/$path"
  elif [ -e "/etc/$path" ]; then
    : >"$root/etc/$path"
  else
    continue
  fi
  bind_read_only "/etc/$path" "$root/etc/$path"
done

mkdir -p "$root/opt/nico/bin"
: >"$root/opt/nico/bin/nico"
bind_read_only "$nico" "$root/opt/nico/bin/nico"

mkdir "$root/proc" "$root/sys" "$root/dev" "$root/run"
mount -t proc proc "$root/proc"
# For the Pod network. The setting belongs to the host's network namespace.
echo 1 >"$root/proc/sys/net/ipv4/ip_forward"
bind_read_only "$root/proc/sys" "$root/proc/sys"
mount -t sysfs -o ro sysfs "$root/sys"
mount -t tmpfs -o mode=0755 run "$root/run"
mount -t tmpfs -o mode=0755 dev "$root/dev"
# The boot id of the machine below would stay the same over a reboot of the host.
cat /proc/sys/kernel/random/uuid >"$root/run/boot-id"
bind_read_only "$root/run/boot-id" "$root/proc/sys/kernel/random/boot_id"
# A device on a read-only mount still accepts writes, but its mode and owner cannot be changed.
for device in null zero full random urandom tty; do
  : >"$root/dev/$device"
  bind_read_only "/dev/$device" "$root/dev/$device"
done
mkdir "$root/dev/pts" "$root/dev/shm"
mount -t devpts -o newinstance,ptmxmode=0666,mode=0620 devpts "$root/dev/pts"
mount -t tmpfs -o mode=1777 shm "$root/dev/shm"
ln -s pts/ptmx "$root/dev/ptmx"
ln -s /proc/self/fd "$root/dev/fd"
ln -s /proc/self/fd/0 "$root/dev/stdin"
ln -s /proc/self/fd/1 "$root/dev/stdout"
ln -s /proc/self/fd/2 "$root/dev/stderr"

ip link set lo up

[ -z "$containers" ] || sh "$containers/prepare.sh" "$root"

mkdir "$root/real"
cd "$root"
pivot_root . real
cd /
umount -l /real
rmdir /real
[ -z "$containers" ] || mount --make-rshared /

mkdir -p /run/sshd

# What initial ram disk and stage 2 of NixOS do with the system that the boot loader chose.
profile=/nix/var/nix/profiles/system
chosen=/var/lib/boot-loader/default
[ ! -e "$chosen" ] || profile=$chosen
[ ! -e /boot/grub/grub.cfg ] || profile=$(sh /boot/select.sh)
if [ -e "$profile" ]; then
  system=$(readlink -f "$profile")
  [ ! -e "$system/activate" ] || "$system/activate" || echo "the activation script failed" >&2
  ln -s "$system" /run/booted-system
fi
hostname "$(cat /etc/hostname)"

sshd='/usr/sbin/sshd -D -e -f /etc/ssh/sshd_config'
switch="$profile/bin/switch-to-configuration test"

if [ "$init" = sshd ]; then
  if [ -e "$profile" ]; then
    $switch || echo "the system did not start as a whole" >&2
  fi
  exec $sshd
fi

# Of the many units that Debian has, a host gets those that it needs. Units of the system, in
# /etc/systemd/system, come first, as everywhere.
units=/opt/nico/units
wanted=$units/multi-user.target.wants
mkdir -p "$wanted"
for unit in sysinit basic multi-user rescue emergency local-fs swap slices sockets timers paths \
  network-pre network network-online shutdown umount final reboot poweroff halt; do
  ln -s "/lib/systemd/system/$unit.target" "$units"
done
for unit in systemd-reboot.service systemd-poweroff.service systemd-halt.service \
  systemd-journald.socket; do
  ln -s "/lib/systemd/system/$unit" "$units"
done
# In memory, so that nothing waits for a disk.
cat >"$units/systemd-journald.service" <<END
[Unit]
Description=Journal Service
DefaultDependencies=no
Requires=systemd-journald.socket
After=systemd-journald.socket
Before=sysinit.target
[Service]
Type=notify
ExecStart=/lib/systemd/systemd-journald
Sockets=systemd-journald.socket
StandardOutput=null
Restart=always
RestartSec=0
END
cat >"$units/sshd.service" <<END
[Unit]
Description=SSH Daemon
After=network.target
[Service]
# With the server ends what was started in a session of it.
ExecStart=$sshd
Restart=always
END
ln -s ../sshd.service ../systemd-journald.service "$wanted"
# The network namespace outlives the host, and would go on answering for it.
mkdir "$units/systemd-poweroff.service.d"
printf '[Unit]\nWants=link-down.service\nAfter=link-down.service\n' >"$units/systemd-poweroff.service.d/link.conf"
cat >"$units/link-down.service" <<END
[Unit]
DefaultDependencies=no
After=final.target
[Service]
Type=oneshot
ExecStart=-$(command -v ip) link set eth0 down
END
if [ -e "$profile" ] && [ ! -e "$profile/activate" ]; then
  # A system that is nothing but its program.
  cat >"$units/system-profile.service" <<END
[Unit]
Description=The program of the system profile
Before=sshd.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=-$switch
END
  ln -s ../system-profile.service "$wanted"
fi
# Debian's etcd.service shows through /usr. NICO would take it for a second etcd on this host, and never
# remove the member of a host that has lost its data.
mkdir -p /run/systemd/system
ln -s /dev/null /run/systemd/system/etcd.service
mkdir -p /run/systemd/journald.conf.d
printf '[Journal]\nStorage=volatile\nReadKMsg=no\nAudit=no\n' >/run/systemd/journald.conf.d/host.conf

# Only now: the new namespace begins at the group of the process that makes it.
exec unshare --cgroup sh -c '
  mount -t cgroup2 cgroup2 /sys/fs/cgroup
  exec env container=nico \
    SYSTEMD_UNIT_PATH=/etc/systemd/system.control:/etc/systemd/system:/run/systemd/system:/run/systemd/transient:"$0" \
    SYSTEMD_GENERATOR_PATH=/var/empty \
    /lib/systemd/systemd --system --unit=multi-user.target </dev/null' "$units"
