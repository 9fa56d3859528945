# shellcheck shell=sh disable=SC2046,SC2086,SC2154
# Maintains the host's own etcd member. Follows host.sh and etcd.sh.
#
# Protobuf messages are lists of decimal bytes. The field numbers are those of etcdserverpb/rpc.proto.

# usage: response NAME
response() {
  od -An -v -tu1 -j5 "$work/$1.body"
}

# usage: number BYTE...
# Decodes a varint.
number() {
  sum=0 bits=0
  for byte; do
    sum=$((sum + ((byte & 127) << bits))) bits=$((bits + 7))
  done
  echo "$sum"
}

# usage: field NUMBER BYTE...
# Prints one line with the bytes of each occurrence of a field.
field() {
  wanted=$1
  shift
  while [ $# -gt 1 ]; do
    tag=$1 value=''
    while shift && value="$value $1" && [ "$1" -ge 128 ]; do :; done
    shift
    if [ $((tag & 7)) = 2 ]; then
      length=$(number $value) value=''
      while [ $((length -= 1)) -ge 0 ]; do value="$value $1" && shift; done
    fi
    [ $((tag >> 3)) != "$wanted" ] || echo $value
  done
}

# Sets $revision, as a varint, and $size.
read_etcd_status() {
  call_etcd status 10 Maintenance/Status || fail "etcd does not respond: $error"
  revision=$(field 3 $(field 1 $(response status))) size=$(number $(field 3 $(response status)))
}

# Prints the ID of each member that has raised the alarm NOSPACE.
full_members() {
  call_etcd alarms "$1" Maintenance/Alarm || return
  field 2 $(response alarms) | while read -r alarm; do
    [ "$(field 2 $alarm)" != 1 ] || field 1 $alarm
  done
}

# Disarms the alarms of all members, because a snapshot keeps those of members that are gone. One that is still full
# raises its own again.
reclaim_space() {
  read_etcd_status
  # The status 11 means that this revision is compacted already.
  call_etcd compaction 240 KV/Compact 8 $revision 16 1 || [ "$code" = 11 ] || fail "etcd cannot compact: $error"
  call_etcd defragmentation 300 Maintenance/Defragment || fail "$error"
  read_etcd_status
  [ "$size" -lt "$(etcd_quota)" ] ||
    fail "etcd still needs $((size / 1000000)) MB, and its quota is $(($(etcd_quota) / 1000000)) MB;" \
      'delete objects, and defragment it again'
  full_members 10 >"$work/full" || fail "etcd does not list its alarms: $error"
  while read -r member; do
    call_etcd disarm 10 Maintenance/Alarm 8 2 16 $member 24 1 || fail "etcd keeps its alarm: $error"
  done <"$work/full"
}

open_etcd() {
  make_work_directory
  detect_distribution
  load_settings
  find_etcd
  [ "$etcd_state" = has-data ] || fail 'NICO cannot find an etcd member on the host'
}

defragment() {
  open_etcd
  reclaim_space
}

# usage: hash_keys [REVISION]
# Output: etcd-hash: HASH COMPACTED-REVISION REVISION, where REVISION is a varint.
hash_keys() {
  open_etcd
  read_etcd_status
  revision=${1:-$revision}
  call_etcd hash 60 Maintenance/HashKV 8 $revision || fail "$error"
  echo "etcd-hash: $(number $(field 2 $(response hash))) $(number $(field 3 $(response hash))) $revision"
}
