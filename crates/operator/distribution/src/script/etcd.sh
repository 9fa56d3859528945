# shellcheck shell=sh disable=SC2034,SC2154
# Finds the host's own etcd member and calls it with gRPC. Follows host.sh.

version_key='clusterVersion[0-9]+[.][0-9]+'

# usage: named KEY
# Prints a value from the flake's file `etcd-client`.
named() {
  sed -n "s/^ *$1=//p" "$hooks/etcd-client" | sed -n '$p'
}

# Like locate_etcd, for the member that the flake describes. Fails for an incomplete description.
locate_named_etcd() {
  etcd_settings='' etcd_url=$(named url) etcd_data=$root$(named data-directory)
  client_ca=$root$(named ca) client_certificate=$root$(named certificate) client_key=$root$(named key)
  peer_ca=$client_ca peer_certificate=$client_certificate peer_key=$client_key
  [ -n "$etcd_url" ] && [ "$etcd_data" != "$root" ]
}

# Sets $etcd_settings, $etcd_url and the paths of the certificates, and corrects $etcd_data.
locate_etcd() {
  case $distribution in
  k3s | rke2)
    etcd_settings=$(cat "$etcd_data/config" 2>/dev/null)
    tls=$root/var/lib/rancher/$distribution/server/tls/etcd
    client_ca=$tls/server-ca.crt client=$tls/client
    peer_ca=$tls/peer-ca.crt peer=$tls/peer-server-client
    ;;
  k0s)
    etcd_settings=$settings
    tls=$root/var/lib/k0s/pki
    client_ca=$tls/etcd/ca.crt client=$tls/apiserver-etcd-client
    peer_ca=$client_ca peer=$tls/etcd/peer
    ;;
  kubeadm)
    etcd_settings=$(cat "$manifests/etcd.yaml" 2>/dev/null)
    directory=$(value_of --data-dir "$etcd_settings")
    [ -z "$directory" ] || etcd_data=$root$directory
    client_ca=$(value_of --trusted-ca-file "$etcd_settings")
    client_ca=$root${client_ca:-/etc/kubernetes/pki/etcd/ca.crt}
    client=${client_ca%/*}/healthcheck-client
    peer_ca=$client_ca peer=${client_ca%/*}/peer
    ;;
  esac
  client_certificate=$client.crt client_key=$client.key peer_certificate=$peer.crt peer_key=$peer.key
  etcd_url=$(value_of listen-client-urls "$etcd_settings")
  etcd_url=${etcd_url%%,*}
  case $etcd_url in
  '') etcd_url=https://127.0.0.1:2379 ;;
  *//0.0.0.0:* | *//\[::\]:*) etcd_url=https://127.0.0.1:${etcd_url##*:} ;;
  esac
}

# Prints the size in bytes at which the member refuses writes.
etcd_quota() {
  value_of quota-backend-bytes "$etcd_settings" | grep -oE '^[1-9][0-9]{4,17}' || echo 2147483648
}

# Prints the version, such as 3.6, that etcd has agreed on and stored in its database. No older etcd starts with that database.
# kubeadm's etcd is not part of the system, so no rollback replaces it.
stored_etcd_version() {
  database=$etcd_data/member/snap/db
  [ "$distribution" != kubeadm ] && [ -s "$database" ] || return 0
  page_size=$(($(od -An -tu4 -j24 -N4 "$database")))
  # Each of the first two pages names a root page, which usually holds the small bucket with this key.
  versions=$(for start in 0 "$page_size"; do
    dd if="$database" bs="$page_size" skip=$(($(od -An -tu8 -j$((start + 32)) -N8 "$database"))) count=1
  done 2>/dev/null | grep -aoE "$version_key") || versions=$(timeout 5 grep -azoE "$version_key" "$database" | tr '\0' '\n')
  printf '%s\n' "$versions" | sed -n 's/^clusterVersion//p' | sort -t. -n -k1,1 -k2,2 | sed -n '$p'
}

print_etcd_version() {
  detect_distribution
  load_settings
  find_etcd
  [ "$etcd_state" != has-data ] || stored_etcd_version
}

# Whether the host may have an etcd member that is not where its distribution keeps one.
may_have_other_etcd() {
  has_custom_data_directory || has_unit etcd || has_sign_of_etcd
}

# Whether the host has the data, the ports or the process of an etcd.
has_sign_of_etcd() {
  any_exists "$root"/var/lib/*/member/wal "$root"/var/lib/etcd/*/member/wal ||
    # The ports 2379 and 2380 in the state LISTEN.
    grep -qsE ':094[BC] [0-9A-F]+:0000 0A ' "$root/proc/net/tcp" "$root/proc/net/tcp6" ||
    grep -qs '^[0-9]* (etcd) [^Z]' "$root"/proc/[0-9]*/stat
}

# Sets $etcd_state to "has-data", "no-data" or "unknown". The member of a host with "no-data" may
# be removed from its cluster, so any doubt means "unknown".
find_etcd() {
  etcd_state=unknown
  if [ -f "$hooks/etcd-client" ]; then
    locate_named_etcd || return 0
    if any_exists "$etcd_data/member"/*; then
      etcd_state=has-data
    elif ! has_sign_of_etcd; then
      etcd_state=no-data
    fi
    return 0
  elif [ "$distribution" = none ]; then
    # A kubelet or a hook belongs to an unknown distribution, whose etcd could be anywhere.
    has_unit kubelet || has_hooks || may_have_other_etcd || etcd_state=no-data
    return 0
  fi
  locate_etcd
  if any_exists "$etcd_data/member"/* && ! is_failed_k0s_join; then
    has_custom_data_directory || etcd_state=has-data
  elif ! may_have_other_etcd && ! has_other_etcd_volume; then
    etcd_state=no-data
  fi
}

# etcd creates its database before it contacts a peer, and its write-ahead log only once it has joined.
# k0s cannot resume such a join.
is_failed_k0s_join() {
  [ "$distribution" = k0s ] && [ -z "$(value_of wal-dir "$settings")" ] &&
    ! any_exists "$etcd_data/member/wal"/*
}

# With a patched manifest, the data directory of kubeadm's etcd is a path in the container only.
has_other_etcd_volume() {
  [ "$distribution" = kubeadm ] && [ -n "$etcd_settings" ] &&
    ! values_of ' path' "$etcd_settings" | grep -qxF "${etcd_data#"$root"}"
}

# Writes bytes that are given as decimal numbers.
write_bytes() {
  [ $# = 0 ] || printf '%b' "$(printf '\\0%03o' "$@")"
}

# usage: call_etcd NAME SECONDS METHOD [BYTE...]
# Sends a message of fewer than 256 bytes; the response is in $work/NAME.body. After a failure,
# $error has the cause, and $code is "local" (see is_local_failure), "no-answer" or the gRPC status.
call_etcd() {
  name=$1 seconds=$2 method=$3
  shift 3
  # Without a leader, a removal would hang instead of naming the cause.
  needs_leader=false
  [ "$method" != Cluster/MemberRemove ] || needs_leader=true
  write_bytes 0 0 0 0 $# "$@" >"$work/$name.request"
  request "$name" "$seconds" --http2 --cacert "$client_ca" --cert "$client_certificate" \
    --key "$client_key" --header 'content-type: application/grpc' --header 'te: trailers' \
    --header "hasleader: $needs_leader" \
    --data-binary "@$work/$name.request" "$etcd_url/etcdserverpb.$method"
  exit_code=$?
  code=$(sed -n 's/^grpc-status: *\([0-9]*\).*/\1/p' "$work/$name.headers")
  if [ "$exit_code" = 0 ] && [ "$code" = 0 ]; then
    return 0
  elif [ "${code:-0}" != 0 ]; then
    error=$(sed -n 's/^grpc-message: *\([[:print:]]*\).*/\1/p' "$work/$name.headers")
  elif [ "$exit_code" = 0 ]; then
    code=local error="$etcd_url does not serve gRPC"
  else
    code=no-answer error=$(curl_error "$name")
    ! is_local_failure "$exit_code" || code=local
  fi
  return 1
}
