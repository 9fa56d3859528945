# shellcheck shell=sh disable=SC2046,SC2086,SC2154
# Removes members from etcd, and finds out whether it can spare one. Follows host.sh, hooks.sh and etcd.sh.
#
# Protobuf messages and member IDs are lists of decimal bytes here, split into words on purpose.
# An ID stays a varint, because shell arithmetic has no unsigned 64-bit numbers.

# A file in etcd's data directory, so that it goes with the data. It has the peer URLs from before
# this host asked to leave: one line with its own, and one with the others.
saved_peers=member/nico-peers

# Prints the message in the response to a call, without the five bytes of its gRPC frame.
response() {
  od -An -v -tu1 -j5 "$work/$1.body"
}

# usage: field NUMBER BYTE...
# Prints the bytes of each occurrence of a field on one line. The messages that are read here have
# only varints and length-delimited fields, with numbers below 16.
field() (
  number=$1
  shift
  while [ $# -gt 1 ]; do
    key=$1 bytes='' length=0 bits=0
    shift
    while [ $# -gt 0 ]; do
      byte=$1 bytes="$bytes $1"
      shift
      [ "$bits" -gt 21 ] || length=$((length + ((byte & 127) << bits)))
      bits=$((bits + 7))
      [ "$byte" -gt 127 ] || break
    done
    if [ $((key & 7)) = 2 ]; then
      bytes=''
      while [ "$length" -gt 0 ] && [ $# -gt 0 ]; do
        bytes="$bytes $1" length=$((length - 1))
        shift
      done
    fi
    [ $((key >> 3)) != "$number" ] || echo "${bytes# }"
  done
)

# Sets $own_id and $is_learner.
read_status() {
  call_etcd status 3 Maintenance/Status || return
  own_id=$(field 2 $(field 1 $(response status)))
  is_learner=$(field 10 $(response status))
}

# Sets $own_url, $other_urls, $voter_urls and $other_voters. $own_url is empty if this host is not listed.
read_members() {
  call_etcd members 3 Cluster/MemberList || return
  field 2 $(response members) >"$work/members"
  own_url='' other_urls='' voter_urls='' other_voters=0
  while read -r member; do
    url=$(write_bytes $(field 3 $member | sed 1q))
    if [ "$(field 1 $member)" = "$own_id" ]; then
      own_url=$url
    else
      other_urls="$other_urls $url"
      [ -n "$(field 5 $member)" ] || voter_urls="$voter_urls $url" other_voters=$((other_voters + 1))
    fi
  done <"$work/members"
}

# The gRPC status 5 means that the member is not in the list.
call_remove() {
  call_etcd remove 8 Cluster/MemberRemove 8 $1 || [ "$code" = 5 ]
}

# usage: ask_peers URL...
# Prints the list of members in one line for each peer that answers. The peer port serves it with HTTP/1.1 only.
ask_peers() {
  for url; do
    request "peer-${url##*/}" 2 --fail --http1.1 --cacert "$peer_ca" --cert "$peer_certificate" \
      --key "$peer_key" "$url/members" && cat "$work/peer-${url##*/}.body" &
  done
  wait
}

# Whether this host's member, which does not answer, is known to be removed. A removed member
# stops, often before it can confirm its own removal, so the other members are asked.
was_removed() {
  # k3s and RKE2 write this file when their member is removed.
  [ ! -e "$etcd_data/tombstone" ] || return 0
  own_url=$(value_of initial-advertise-peer-urls "$etcd_settings")
  other_urls=$(value_of initial-cluster "$etcd_settings" | sed 's/[^,=]*=//g; s/,/ /g')
  [ ! -s "$etcd_data/$saved_peers" ] ||
    { read -r own_url && read -r other_urls; } <"$etcd_data/$saved_peers"
  [ -n "$own_url" ] || return 1
  lists=$(ask_peers $other_urls | grep '"peerURLs"') && ! printf %s "$lists" | grep -qF "\"${own_url%%,*}\""
}

try_to_leave() {
  if ! read_status; then
    was_removed
    return
  fi
  if [ -n "$is_learner" ]; then
    error='the member is still a learner, which cannot remove itself'
    return 1
  fi
  read_members || return
  [ -n "$own_url" ] || return 0
  [ "$other_voters" != 0 ] || fail 'cannot leave etcd: this host has the only voting member'
  printf '%s\n' "$own_url" "$other_urls" >"$etcd_data/$saved_peers"
  call_remove "$own_id" || was_removed
}

# usage: try_to_remove ID
try_to_remove() {
  read_status || return
  if [ "$own_id" = "$1" ]; then
    retry 20 'cannot leave etcd' try_to_leave
  else
    call_remove "$1"
  fi
}

# usage: retry SECONDS FAILURE COMMAND...
retry() {
  deadline=$(($(date +%s) + ${NICO_ETCD_TIMEOUT:-$1})) failure=$2
  shift 2
  until "$@"; do
    if [ "$code" = local ] || [ "$(date +%s)" -ge "$deadline" ]; then fail "$failure: $error"; fi
    sleep 0.5
  done
}

# usage: prepare FAILURE
prepare() {
  make_work_directory
  detect_distribution
  load_settings
  find_etcd
  [ "$etcd_state" != unknown ] ||
    fail "$1: the distribution is unknown, or etcd is not in its default data directory;" \
      "describe it in ${hooks#"$root"}/etcd-client"
  [ "$etcd_state" = no-data ] || command -v curl >/dev/null || fail "$1: curl is not installed"
}

# usage: remove_member HEXADECIMAL-ID ID
remove_member() {
  delegate remove-etcd-member 90 "$1"
  prepare "cannot remove etcd member $1"
  [ "$etcd_state" = has-data ] || fail "cannot remove etcd member $1: this host has no etcd member"
  retry 20 "cannot remove etcd member $1" try_to_remove "$2"
}

leave_etcd() {
  delegate leave-etcd 45
  prepare 'cannot leave etcd'
  [ "$etcd_state" = no-data ] || retry 30 'cannot leave etcd' try_to_leave
}

holds_quorum() {
  prepare 'cannot check the quorum'
  [ "$etcd_state" = has-data ] && read_status && read_members || return
  leader=$(field 4 $(response status))
  [ -n "$leader" ] && [ "$other_voters" -ge 2 ] &&
    [ "$(ask_peers $voter_urls | grep -c '"peerURLs"')" -eq $(((other_voters + 1) / 2)) ]
}
