#!/bin/sh
# Starts k0s with the line `token=...` from standard input, and waits until the machine has joined.
# k0s runs in its own unit, so it continues if this script is interrupted.
set -eu
umask 077

token=/run/k0s-join-token
unit=k0s$(cat /etc/k0s/role).service
started=$(date +%s)

main_process() {
    systemctl show --property=MainPID --value "$unit"
}

fail() {
    journalctl --sync || true
    echo "$1: $(journalctl --quiet --output=cat "--since=@$started" "_SYSTEMD_UNIT=$unit" | tail -n 1)" >&2
    rm -f $token
    # A machine that already has data continues without the token.
    ! /etc/nico/kubernetes/needs-join || systemctl stop "$unit"
    exit 1
}

sed -n 's/^token=//p' >$token.new
if [ ! -s $token.new ]; then
    rm $token.new
    echo "the credentials have no line token=..." >&2
    exit 1
fi
mv $token.new $token

# systemd limits how often a unit starts.
systemctl reset-failed "$unit" || true
# Not a restart: an earlier attempt may have added the etcd member and be about to start it.
systemctl start "$unit" || fail "cannot start $unit"
process=$(main_process)
until k0s status >/dev/null 2>&1; do
    if [ "$process" = 0 ] || [ "$(main_process)" != "$process" ]; then
        fail "k0s exited before it had joined"
    fi
    [ "$(date +%s)" -lt $((started + 540)) ] || fail "k0s has not joined after 9 minutes"
    sleep 1
done
rm -f $token
