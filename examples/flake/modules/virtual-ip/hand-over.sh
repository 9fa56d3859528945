#!/bin/sh
# Moves the virtual IP to another node if this one holds it, without failing a request.
#
# A move resets the connections to the old holder. New connections are therefore dropped first, so
# that running requests can finish. Their clients try again after a second, and reach the new holder.
set -u

directory=${RUNTIME_DIRECTORY:-/run/virtual-ip}
is_holder() { grep -qsx MASTER "$directory/state"; }
new_connections() {
    case $VIRTUAL_IP in *:*) tool=ip6tables ;; *) tool=iptables ;; esac
    $tool --wait 2 "$1" INPUT --destination "$VIRTUAL_IP" --protocol tcp --syn --jump DROP
}

# keepalived.sh calls this for a new holder, in case an earlier run was killed.
if [ "${1-}" = --clean-up ]; then
    while new_connections --delete 2>/dev/null; do :; done
    exit 0
fi

is_holder || exit 0
trap 'echo 0 >"$directory/yield"; new_connections --delete' EXIT
trap 'exit 1' INT TERM
new_connections --insert
sleep 0.5
echo 1 >"$directory/yield"
attempts=40
while is_holder && [ $((attempts -= 1)) -gt 0 ]; do sleep 0.05; done
# The other nodes elect the next holder within one interval of advertisements.
sleep 0.5
