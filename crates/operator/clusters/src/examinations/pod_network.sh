# shellcheck shell=sh
# The two halves of the test of the Pod network.
export LC_ALL=C PATH="$PATH:/run/current-system/sw/bin:/usr/sbin:/sbin"

# usage: connect ADDRESS:PORT
# Nothing listens in the Pod, so it refuses. A firewall that drops packets gives no answer at all.
connect() {
  said=$(curl --disable --silent --show-error --verbose --globoff --noproxy '*' --max-time 2 "http://$1/" 2>&1)
  case $? in
  28) echo 'no response within 2 s' ;;
  *)
    case $said in *'Connection refused'*) return 0 ;; esac
    printf '%s\n' "$said" | grep -m 1 -iE 'fail|curl: ' | sed 's/^\*.*: //'
    ;;
  esac >&2
  return 1
}

# usage: refusals ADDRESS
# Prints how many connections the Pod's own network stack has refused, which is the field OutRsts.
refusals() {
  # Docker does not list its namespaces in /run/netns.
  stat -Lc '%i %n' /run/netns/* /proc/[0-9]*/ns/net 2>/dev/null | sort -nu | while read -r _ namespace; do
    nsenter --net="$namespace" ip -oneline address show 2>/dev/null | grep -qF " $1/" || continue
    echo "refusals: $(nsenter --net="$namespace" grep '^Tcp: [0-9]' /proc/net/snmp | cut -d ' ' -f 15)"
  done
}
