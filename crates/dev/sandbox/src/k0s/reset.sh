# shellcheck shell=sh
# `k0s reset`, after pkg/cleanup of k0sproject/k0s. Like the real one, it leaves the firewall rules.
set -eu

for process in /proc/[0-9]*; do
  # The brackets keep the pattern from matching the command line of this shell.
  grep -qsa '/var/lib/k0s/bin/[c]ontainerd-shim' "$process/cmdline" || continue
  pid=${process#/proc/}
  # shellcheck disable=SC2046
  kill -KILL "$pid" $(cat "$process/task/$pid/children")
done
cut -d ' ' -f 2 /proc/self/mounts | grep '^/var/lib/k0s/' | sort -r | xargs -r umount
[ ! -e /run/netns/cni-pause ] || { ip link delete veth-pause && ip netns delete cni-pause; }
rm -rf /var/lib/k0s /run/k0s
[ ! -e /sys/class/net/kube-bridge ] || ip link delete kube-bridge
