#!/bin/sh
# Stands for Envoy in the node-local load balancer of k0s, and uses the addresses that k0s writes for Envoy.
if [ "${1-}" != connection ]; then
  trap exit TERM
  nc -ll -p 7443 -e "$0" connection &
  wait
  exit
fi
addresses=$(sed -n 's/^ *address: "\(.*\)"/\1/p' /etc/envoy/cds.yaml | sort -u | shuf)
for address in $addresses; do
  ! nc -w 1 "$address" 6443 -e true </dev/null 2>/dev/null || exec nc "$address" 6443
done
