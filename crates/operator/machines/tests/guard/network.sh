#!/bin/bash
# Changes a real network namespace, and checks what the guard reports as a difference.
#
# usage: unshare --net --pid --fork network.sh DIRECTORY
[ $$ = 1 ] && cd "$1" && shift || exit 2
# shellcheck disable=SC1091
. ./guard

ip link add eth0 type veth peer name port
ip link set port up && ip link set eth0 up
ip address add 192.0.2.2/24 dev eth0 valid_lft 900 preferred_lft 900
ip route add default via 192.0.2.1
iptables -N nixos-fw && iptables -A INPUT -j nixos-fw

has_problems=''
while IFS='|' read -r expected commands; do
  network_state >before
  eval "$commands" || exit
  found=$(network_changes before)
  [[ $found = *"$expected"* && (-n $expected || -z $found) ]] || { echo "$commands: '$found'" && has_problems=yes; }
done <<'END'
|ip link add cni0 up type bridge && ip link add veth1 up master cni0 type veth && ip address add 10.42.0.1/24 dev cni0
|ip link delete veth1
|ip neighbor add 10.42.0.9 dev cni0 lladdr 02:00:00:00:00:09
|iptables -N KUBE-SERVICES && iptables -A INPUT -j KUBE-SERVICES && iptables -A KUBE-SERVICES -j REJECT
|iptables -D INPUT -j nixos-fw && iptables -A INPUT -j nixos-fw
|iptables -I INPUT -p tcp --dport 8080 -j ACCEPT
|ip address add 192.0.2.10/32 dev eth0
|ip address change 192.0.2.2/24 dev eth0 valid_lft 800 preferred_lft 800
|ip link set port down && ip link set port up
--dport 22 -j DROP|iptables -I INPUT -p tcp --dport 22 ! -s 10.0.1.0/24 -j DROP
missing iptables|iptables -D INPUT -p tcp --dport 8080 -j ACCEPT
:OUTPUT DROP|iptables -P OUTPUT DROP
new iptables-legacy|iptables-legacy -A INPUT -j DROP
master br0|ip link add br0 type bridge && ip link set eth0 master br0
mtu 1300|ip link set eth0 mtu 1300
blackhole 192.0.2.1|ip route add blackhole 192.0.2.1
prohibit|ip rule add prohibit
PERMANENT|ip neighbor add 192.0.2.1 dev eth0 lladdr 02:00:00:00:00:01
pfifo|tc qdisc add dev eth0 root pfifo limit 0
arp_ignore = 0|sysctl -q net.ipv4.conf.all.arp_ignore=8
missing route4: default|ip route delete default
END
[ -z "$has_problems" ]
