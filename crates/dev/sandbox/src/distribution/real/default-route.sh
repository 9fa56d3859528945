# shellcheck shell=sh
# Services need a default route, even one that leads nowhere: https://docs.k3s.io/installation/airgap
if [ -z "$(ip route show default)" ]; then
  network=$(ip route show dev eth0 proto kernel | sed -n '1s|\.0/24 .*||p')
  ip route add default via "$network.254"
fi
