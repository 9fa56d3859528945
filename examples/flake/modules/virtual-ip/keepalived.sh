#!/bin/sh
# Runs keepalived, which holds the virtual IP on one control plane whose API server is ready.
# The control planes find each other by multicast, so nothing here changes with the cluster's members.
#
# Environment:
#   VIRTUAL_IP  the address
#   CHECK       the path of check.sh
#   HAND_OVER   the path of hand-over.sh
#   INTERFACE   optional; by default the interface with the smallest subnet that contains the address
#   ROUTER_ID   optional, 1 to 255; by default derived from the end of the address. No other VRRP
#               router in the network may use the same.
set -eu

case $VIRTUAL_IP in
*:*) family=-6 number=$((0x0${VIRTUAL_IP##*:})) ;;
*) family=-4 number=${VIRTUAL_IP##*.} ;;
esac
: "${ROUTER_ID:=$(((number + 254) % 255 + 1))}"
: "${INTERFACE:=$(ip -oneline $family route show match "$VIRTUAL_IP" |
    sed -n '/ via /d; s,^[^ ]*/\([0-9]*\) dev \([^ ]*\).*,\1 \2,p' |
    sort --stable --key 1,1nr | sed -n '1s/.* //p')}"
if [ -z "$INTERFACE" ]; then
    echo "the virtual IP $VIRTUAL_IP is not in a subnet of this machine; choose one that is, or set INTERFACE" >&2
    exit 1
fi

directory=${RUNTIME_DIRECTORY:-/run/virtual-ip}

# Flannel may take any address of the interface as the node's own, unless it is deprecated, and
# keepalived sets that flag only for IPv6. `ip address change` also brings back an address that
# keepalived has just removed, so the events are handled in order, and not by `notify_master`.
rm -f "$directory/events"
mkfifo "$directory/events"
while read -r _ _ state _; do
    case $family$state in
    -4MASTER) ip address change "$VIRTUAL_IP/32" dev "$INTERFACE" preferred_lft 0 ;;
    -4BACKUP | -4FAULT) ip address delete "$VIRTUAL_IP/32" dev "$INTERFACE" 2>/dev/null ;;
    esac || true
    [ "$state" != MASTER ] || sh "$HAND_OVER" --clean-up
    # NICO and hand-over.sh read this.
    echo "$state" >"$directory/state"
done <"$directory/events" &

# With equal priorities, two nodes would take the address at the same moment.
priority=$(uname -n | cksum | cut -d ' ' -f 1)
priority=$((priority % 200 + 54))

cat >"$directory/keepalived.conf" <<END
global_defs {
    vrrp_version 3
    # Corrects neighbors that missed the announcement of a new holder.
    vrrp_garp_master_refresh 10
    vrrp_notify_fifo $directory/events
    script_user root
    enable_script_security
}

vrrp_script api_server {
    script "/bin/sh $CHECK"
    interval 1
    timeout 4
    # Fewer failures would move the address whenever etcd elects a leader.
    fall 3
    rise 1
    init_fail
}

track_file yield {
    file $directory/yield
    weight 0
    init_file 0 overwrite
}

vrrp_instance kubernetes {
    interface $INTERFACE
    virtual_router_id $ROUTER_ID
    priority $priority
    # A holder that is silent for about two seconds is replaced.
    advert_int 0.5
    # Each move breaks connections, so a node that returns does not take the address back.
    state BACKUP
    nopreempt
    virtual_ipaddress {
        $VIRTUAL_IP
    }
    track_script {
        api_server
    }
    track_file {
        yield
    }
}
END
exec keepalived --dont-fork --vrrp --log-console --no-syslog --use-file "$directory/keepalived.conf" \
    --pid "$directory/keepalived.pid" --vrrp_pid "$directory/vrrp.pid"
