#!/bin/sh
# Runs after leave-cluster.sh, and removes what is particular to the hosts of a sandbox.
set -eu

ip route flush root 10.244.0.0/16
ip route flush root 10.96.0.0/12

# containerd 1.6 does not remove this socket when it stops.
rm -f /run/containerd/containerd.sock.ttrpc
