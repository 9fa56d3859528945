#!/bin/sh
# Removes everything of Kubernetes from a machine that leaves its cluster. The units are stopped by
# now, and NICO has removed the Node and the etcd member.
set -eu

# Containers and their shims outlive containerd.
containers() {
  {
    grep -ls kubepods /proc/[0-9]*/cgroup
    grep -ls '^containerd-shim' /proc/[0-9]*/comm
  } | cut -d / -f 3
}
while pids=$(containers || true) && [ -n "$pids" ]; do
  # shellcheck disable=SC2086
  kill -s KILL $pids 2>/dev/null || true
  sleep 0.1
done

cut -d ' ' -f 2 /proc/self/mounts | grep -E '^(/var)?/(run/containerd|run/netns|lib/kubelet)/' |
  sort -r | xargs -r umount --lazy

for family in iptables ip6tables; do
  "$family-legacy-save" | grep -v KUBE- | "$family-legacy-restore"
done
ip route flush root 10.244.0.0/16
ip route flush root 10.96.0.0/12

rm -rf /etc/kubernetes /run/containerd /run/netns /var/run/netns /var/lib/cni /var/lib/containerd \
  /var/lib/etcd /var/lib/kubelet /var/log/containers /var/log/pods
