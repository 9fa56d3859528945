#!/bin/sh
# Stands for Flannel's CNI plugin: hands the range in subnet.env to the real plugin `bridge`, which refuses it while cni0
# has another one. A Pod is removed with the settings with which it was added.
set -eu
settings=/var/lib/cni/flannel/${CNI_CONTAINERID-}
case $CNI_COMMAND in
ADD)
  # shellcheck disable=SC1091
  . /run/flannel/subnet.env
  mkdir -p "${settings%/*}"
  echo '{"cniVersion": "1.0.0", "name": "cbr0", "type": "bridge", "isDefaultGateway": true, "hairpinMode": true,
    "ipam": {"type": "host-local", "subnet": "'"$FLANNEL_SUBNET"'"}}' >"$settings"
  exec "${0%/*}/bridge" <"$settings"
  ;;
DEL) [ ! -e "$settings" ] || { "${0%/*}/bridge" <"$settings" && rm "$settings"; } ;;
*) exec "${0%/*}/bridge" ;;
esac
