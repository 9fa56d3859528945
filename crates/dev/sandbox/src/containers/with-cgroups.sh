#!/bin/sh
# Runs a program with the cgroup controllers of this host under /sys/fs/cgroup.
#
# usage: with-cgroups PROGRAM [ARGUMENT…]
#
# systemd always uses cgroup v2. If the machine binds the controllers to v1, the program gets a mount
# namespace with those hierarchies instead. Their roots are the groups of this host.
set -eu

hierarchies=/opt/nico/cgroup-v1
[ -s $hierarchies ] || exec "$@"
[ "$1" = --unshared ] || exec unshare --mount --propagation unchanged "$0" --unshared "$@"
shift

mount --make-rprivate /sys
umount --lazy /sys/fs/cgroup
mount -t tmpfs cgroup /sys/fs/cgroup
while read -r controllers; do
  name=${controllers#name=}
  mkdir "/sys/fs/cgroup/$name"
  mount -t cgroup -o "$controllers" cgroup "/sys/fs/cgroup/$name"
  for controller in $(echo "$name" | tr , ' '); do
    [ -e "/sys/fs/cgroup/$controller" ] || ln -s "$name" "/sys/fs/cgroup/$controller"
  done
done <$hierarchies
exec "$@"
