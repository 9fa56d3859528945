#!/bin/sh
# Ends what k3s leaves running when it is stopped, as the script of this name that comes with k3s
# (install.sh of k3s-io/k3s): containers, mounts, interfaces and rules. Data stay. As
# rke2-killall.sh, it does the same for RKE2.
set -u

program=$(basename "$0" -killall.sh)

for unit in /etc/systemd/system/"$program"*.service; do
  [ ! -e "$unit" ] || [ ! -d /run/systemd/system ] || systemctl stop "${unit##*/}"
done

# Processes with all below them.
tree() {
  for process in "$@"; do
    echo "$process"
    # shellcheck disable=SC2046
    tree $(cat "/proc/$process/task/$process/children" 2>/dev/null)
  done
}
for process in /proc/[0-9]*; do
  case $(tr '\0' ' ' <"$process/cmdline" 2>/dev/null) in
  */rancher/"$program"/data/*/bin/containerd-shim*)
    # shellcheck disable=SC2046
    kill -KILL $(tree "${process#/proc/}") 2>/dev/null
    ;;
  esac
done

cut -d ' ' -f 2 /proc/self/mounts | sort -r | while read -r path; do
  case $path in
  /run/k3s/* | /var/lib/rancher/"$program"/* | /var/lib/kubelet/pods/* | /var/lib/kubelet/plugins/* | */run/netns/cni-*)
    umount "$path" && rm -rf "$path"
    ;;
  esac
done

for interface in /sys/class/net/cni0/brif/* cni0 flannel.1; do
  interface=${interface##*/}
  [ ! -e "/sys/class/net/$interface" ] || ip link delete "$interface"
done
rm -rf /var/lib/cni
# A build of k3s may bring the legacy iptables, and the host may have the other kind.
for family in iptables ip6tables iptables-legacy ip6tables-legacy; do
  "$family-save" | grep -v -i -e KUBE- -e CNI- -e flannel | "$family-restore"
done
