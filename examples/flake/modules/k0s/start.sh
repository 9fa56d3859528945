#!/bin/sh
# Runs k0s with the given flags. With `--check`, it only tests whether k0s may start: a controller
# without data and without a token would create a second cluster.
set -eu

token=/run/k0s-join-token

if [ -s $token ]; then
    set -- "$@" --token-file $token
else
    status=0
    /etc/nico/kubernetes/needs-join || status=$?
    [ $status = 1 ] || exit 1
fi

[ "${1-}" = --check ] || exec k0s "$(cat /etc/k0s/role)" "$@"
