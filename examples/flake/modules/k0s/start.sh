#!/bin/sh
# Runs k0s with the given flags. With `--check`, it only tests whether k0s may start: a controller
# without data and without a token would create a second cluster.
set -eu

token=/run/k0s-join-token

if [ "${1-}" = --check ]; then
    [ ! -s $token ] || exit 0
    status=0
    /etc/nico/kubernetes/needs-join || status=$?
    [ $status = 1 ]
    exit
fi

[ ! -s $token ] || set -- --token-file $token "$@"
exec k0s "$(cat /etc/k0s/role)" "$@"
