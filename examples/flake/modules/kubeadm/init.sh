#!/bin/sh
# Creates this node's control plane around the CAs and the etcd data that NICO has restored.
set -eu

unit=kubeadm.service
state=/var/lib/kubelet/kubeadm

mkdir -p $state
echo restore >$state/unfinished
systemctl restart --quiet $unit && exit

journalctl --sync
journalctl --output cat "_SYSTEMD_INVOCATION_ID=$(systemctl show --property InvocationID --value $unit)" |
    grep -v -e '^To see the stack trace' -e '^$' | tail -n 8 >&2
exit 1
