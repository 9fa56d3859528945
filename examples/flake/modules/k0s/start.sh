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

[ "${1-}" != --check ] || exit 0

# k0s unpacks a program again only if its size differs, or the date of k0s, which the Nix store fixes.
release=$(readlink -f "$(command -v k0s)")
if [ "$(readlink /var/lib/k0s/unpacked-from)" != "$release" ]; then
    rm -f /var/lib/k0s/bin/*
    mkdir -p /var/lib/k0s
    ln -sfn "$release" /var/lib/k0s/unpacked-from
fi

# Containers outlive their kubelet. On a controller that no longer has one, nothing else would stop them.
if [ -e /etc/nico/kubernetes/no-node ]; then
    for shim in $(pgrep --full '^[^ ]*containerd-shim[^ ]* -namespace k8s[.]io '); do
        for process in $(pgrep --parent "$shim") "$shim"; do
            kill -KILL "$process" 2>/dev/null || true
        done
    done
fi

exec k0s "$(cat /etc/k0s/role)" "$@"
