#!/bin/sh
# Runs the real k0s on a host of the sandbox, which has no Internet access.
set -eu

release=@release@
case ${1-} in
controller | worker) role=$1 ;;
*) exec $release/k0s "$@" ;;
esac
shift

sh "${0%/*}/../share/default-route.sh"
if [ "$role" = worker ]; then
  mkdir -p /var/lib/k0s/images
  ln -sf $release/images/* /var/lib/k0s/images/
fi

# The disks of all hosts share one tmpfs, so its usage says nothing about this node.
for argument; do
  shift
  case $argument in
  --kubelet-extra-args=*) argument="$argument --eviction-hard= --image-gc-high-threshold=100" ;;
  esac
  set -- "$@" "$argument"
done

exec /opt/nico/bin/with-cgroups $release/k0s "$role" --ignore-pre-flight-checks "$@"
