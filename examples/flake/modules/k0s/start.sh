#!/bin/sh
# Runs k0s with the given flags. With `--check`, it only tests whether k0s may start: a controller
# without data and without a token would create a second cluster.
set -eu

token=/run/k0s-join-token

if [ -s $token ]; then
    set -- "$@" --token-file $token
    # k0s takes the database of a failed join for a successful one, and would create a second cluster.
    member=/var/lib/k0s/etcd/member
    [ "$1" = --check ] || [ -n "$(ls $member/wal 2>/dev/null)" ] || rm -rf $member
else
    status=0
    /etc/nico/kubernetes/needs-join || status=$?
    [ $status = 1 ] || exit 1
fi

[ "${1-}" = --check ] || exec k0s "$(cat /etc/k0s/role)" "$@"
