#!/bin/sh
# Joins the cluster with the credentials on standard input. The work is done by a unit that runs
# `node.sh join`, so it continues if NICO loses its connection.
set -eu

unit=kubeadm-join.service
credentials=/run/kubeadm/credentials

# Starting a unit that is running waits for it.
if [ "$(systemctl is-active $unit)" = activating ]; then
    systemctl start --quiet $unit || true
fi

umask 077
mkdir -p ${credentials%/*}
cat >$credentials
systemctl start --quiet $unit && exit

rm -f $credentials
journalctl --sync
journalctl --output cat "_SYSTEMD_INVOCATION_ID=$(systemctl show --property InvocationID --value $unit)" |
    grep -v -e '^To see the stack trace' -e '^$' | tail -n 8 >&2
exit 1
