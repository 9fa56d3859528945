# shellcheck shell=sh
# Makes the kernel resolve $address with ARP or NDP, and prints the resulting entry of the neighbor table. A host
# answers that even if its firewall drops every packet.
: "${address:?}"
PATH="${PATH:-/bin}:/run/current-system/sw/bin:/usr/sbin:/usr/bin:/sbin:/bin"

# A cached entry can be older than the last change of the address.
ip neighbor flush to "$address" >/dev/null 2>&1
# Any packet starts the resolution. Port 9 discards it.
bash -c 'echo >"/dev/udp/$0/9"' "$address" 2>/dev/null || ping -c 1 -W 1 "$address" >/dev/null 2>&1

# By default, the kernel gives up after three seconds.
for _ in $(seq 100); do
  entry=$(ip neighbor show to "$address") || exit
  case $entry in
  *INCOMPLETE*) sleep 0.1 ;;
  *) break ;;
  esac
done
echo "$entry"
