#!/bin/sh
# Runs after leave-cluster.sh, and removes what is particular to the hosts of a sandbox.
set -eu

# kube-proxy's image has the legacy iptables, and the host may have the other kind.
for family in iptables ip6tables; do
  "$family-legacy-save" | grep -v KUBE- | "$family-legacy-restore"
done
ip route flush root 10.244.0.0/16
ip route flush root 10.96.0.0/12

# containerd 1.6 does not remove this socket when it stops.
rm -f /run/containerd/containerd.sock.ttrpc
