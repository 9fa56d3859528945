#!/bin/sh
# Succeeds until this machine has joined its cluster.
set -eu

# join.sh removes the token when it ends.
[ ! -e /run/k0s-join-token ] || exit 0

[ "$(cat /etc/k0s/first-command)" != init ] || exit 1

# etcd creates its database before it contacts a peer, so only its write-ahead log proves a join.
# If you set etcd's wal-dir, change the path here and in start.sh.
case $(cat /etc/k0s/role) in
controller) [ -z "$(ls /var/lib/k0s/etcd/member/wal 2>/dev/null)" ] ;;
*) [ ! -e /var/lib/k0s/kubelet.conf ] ;;
esac
