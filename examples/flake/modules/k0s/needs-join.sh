#!/bin/sh
# Succeeds until this machine has joined its cluster.
set -eu

# join.sh removes the token when it ends.
[ ! -e /run/k0s-join-token ] || exit 0

[ "$(cat /etc/k0s/first-command)" != init ] || exit 1

# k0s itself decides by these files whether it needs a token.
case $(cat /etc/k0s/role) in
controller) [ ! -e /var/lib/k0s/etcd/member/snap/db ] ;;
*) [ ! -e /var/lib/k0s/kubelet.conf ] ;;
esac
