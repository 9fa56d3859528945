# shellcheck shell=sh disable=SC2016,SC2034,SC2154
# Reboots a host that stays unreachable after its rollback. Uses the guard's variables.
#
# NixOS does not undo all that an activation has done to the kernel: a firewall rule or a bridge may stay. To the host, that looks
# the same as a stopped operator, so it reboots only if its network also differs from before the change.

# Exists while the host waits for a login. It is in memory, so no second reboot can follow.
lockout=/run/nio/lockout

# The interfaces, routes and chains that come and go with Pods, containers and bans.
dynamic_links='(^| )(veth|cali|lxc|cni|flannel|cilium|kube-|tunl|tun-|vxlan.calico|nodelocaldns|docker|podman)'
dynamic_routes='proto (bird|zebra|bgp|80)|table local'
dynamic_chains='KUBE-|CNI-|FLANNEL|cali[-:]|CILIUM|DOCKER|NETAVARK|f2b|kube-router|^table [^ ]* (kube|flannel|calico|cni|docker|netavark)'

# usage: read_part NAME IGNORED PROGRAM COMMAND...
# Prints the lines of a command, edited by an awk program, and then "NAME: read". A part without that line is not compared.
read_part() (
  name=$1 ignored=$2 program=$3
  shift 3
  text=$(timeout 10 "$@") && printf '%s\n' "$text" | awk -v name="$name" -v ignored="$ignored" "$program"'
    { $1 = $1 }
    $0 != "" && $0 !~ ignored { print name ": " $0 }
    END { print name ": read" }'
)

# Prints the kernel's network state without counters, lifetimes and virtual IPs.
network_state() (
  # Only the new system may have nft.
  PATH=$PATH:$system/sw/bin
  read_part link "$dynamic_links" '{ $1 = ""; $3 = $3 ~ /[<,]UP/ ? "up" : "down"; gsub(/@if[0-9]+|(state|qdisc|mode|group|qlen) [^ ]+|\\| brd .*/, "") }' \
    ip -oneline link
  read_part address "$dynamic_links|/(32|128)\$" '/inet6.*(dynamic|scope link)/ { next } { $0 = $2 " " $4 }' ip -oneline address
  for family in 4 6; do
    read_part "route$family" "$dynamic_links|$dynamic_routes" '{ gsub(/(expires|nhid) [^ ]*|linkdown/, "") }' \
      ip -oneline "-$family" route show table all
    read_part "rule$family" "$dynamic_links" '' ip "-$family" rule
  done
  read_part neighbor "$dynamic_links" '' ip neighbor show nud permanent
  read_part ipsec socket '' ip -oneline xfrm policy
  read_part qdisc "$dynamic_links" '{ $3 = ""; gsub(/(refcnt|direct_packets_stat) [0-9]+/, "") }' tc qdisc
  for tool in iptables ip6tables iptables-legacy ip6tables-legacy; do
    read_part "$tool" "$dynamic_chains" '!/^-A|^:[A-Z]* DROP/ { next } /^:/ { $3 = "" }' "$tool-save"
  done
  read_part nftables "$dynamic_chains" '
    $1 == "table" { table = $1 " " $2 " " $3 }
    $1 == "chain" { chain = $2; next }
    $1 == "}" { chain = "" }
    chain == "" || /policy accept/ { next }
    { $0 = table " " chain $0 }' nft --stateless --terse list ruleset
  read_part sysctl '(conf|neigh)[.](veth|cali|lxc|cni|flannel|cilium|kube-)|_count |_key |secret|available|allowed|nf_log' '' \
    sysctl --all --pattern '^net[.]'
) 2>/dev/null

remember_network() {
  [ "$rollback" != yes ] || [ "$may_reboot/$is_return" = no/no ] || network_state >"$lock/network"
}

# usage: network_changes FILE
# Prints the first differences from an earlier state, in one line, the new lines first. A new rule that accepts locks nobody out,
# and a kernel module brings new sysctls.
network_changes() {
  network_state | awk '
    function report(line, verb) { if (count++ < 3) printf "%s%s %s", (count > 1 ? "; " : ""), verb, line }
    FILENAME == ARGV[1] { old[$0]; lines[NR] = $0; first = NR; next }
    { new[$0]; lines[NR] = $0 }
    END {
      for (number = first; number < first + NR; number++) {
        $0 = lines[number % NR + 1]
        if (!(($1 " read") in old && ($1 " read") in new) || seen[$0]++) continue
        if (!($0 in new)) report($0, "missing")
        else if (!($0 in old) && !/^sysctl|(ACCEPT|accept)( comment .*)?$/) report($0, "new")
      }
    }' "$1" -
}

# Whether the change returns from a failed update to a system that was confirmed on this host, with the same settings of SSH.
is_known_return() {
  [ "$is_return" = yes ] && readlink -f "$profile"-*-link | grep -qxF "$system" || return
  [ ! -e "$system/etc/ssh" ] || diff -r "$before/etc/ssh" "$system/etc/ssh" >/dev/null 2>&1
}

# Whether such a return cannot be what keeps NICO out, because the network is as it was when NICO started the return.
is_safe_return() {
  is_known_return && [ -s "$lock/network" ] || return
  differences=$(network_changes "$lock/network") && [ -z "$differences" ]
}

# Starts the wait after any rollback. The session of the activation may outlive a lock-out, and proves nothing.
expect_login() {
  [ "$state/$may_reboot" = rolled-back/yes ] && [ -s "$lock/network" ] && ! is_for_next_boot || return 0
  mkdir -p "$lockout" && cp "$lock/guard" "$lock/network" "$lockout" && : >"$lockout/$attempt" &&
    launch "$lockout" 'Wait for a login of NICO after a rollback' await_login "$attempt" "$seconds"
}

end_lockout() {
  [ ! -d "$lockout" ] || : >"$lockout/network"
  rm -rf "$lockout"
  rmdir "${lockout%/*}" 2>/dev/null
}

is_login_awaited() {
  [ -e "$lockout/$1" ] && [ -s "$lockout/network" ]
}

# usage: await_login ATTEMPT SECONDS
await_login() {
  end=$(($(seconds_since_boot) + $2))
  while is_login_awaited "$1" && [ "$(seconds_since_boot)" -lt "$end" ]; do sleep 1; done
  while :; do
    is_login_awaited "$1" && acquire || return 0
    trap 'end_lockout; release' EXIT
    load && [ "$attempt/$state" = "$1/rolled-back" ] || return 0
    # The boot has to end in the old system, and nobody must have changed the host meanwhile.
    [ -z "$unrestored$(attended_boot)" ] && [ "$before_profile" = "$before" ] && is_back || return 0
    leftovers=$(network_changes "$lockout/network") && [ -n "$leftovers" ] || return 0
    holds_quorum || break
    trap - EXIT
    release
    sleep 10
  done
  is_login_awaited "$1" || return 0
  sed -n 's/^said=//p' "$record" >"$lock/said"
  save rolled-back
  reboot_now
}
