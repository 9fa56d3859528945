# shellcheck shell=sh disable=SC2034,SC2154,SC2086
# Makes a stopped host the only member of etcd, with the data of a backup or with its own. Follows startup.sh.

# usage: run_step SECONDS DESCRIPTION COMMAND...
# A process that the command leaves behind must not inherit the lock.
run_step() {
  run_limited step "$@" 9>&- || fail_with_log "$error" "$work/step.err"
}

# usage: copy_back PATTERN
# Copies the old data into its place, except the paths that match.
copy_back() {
  grep -vE "$1" "$state/paths" | while read -r path; do
    [ ! -e "$(aside "$path")" ] || [ -e "$path" ] || cp -a "$(aside "$path")" "$path" || exit
  done || exit
}

# usage: cluster_reset ARGUMENT...
# The server's own unit runs the reset, because the member's name and address come from its flags.
cluster_reset() {
  rm -f "$base/db/reset-flag"
  # A reset is refused while the settings name a server.
  override "${units%% *}" "$(server_command) --cluster-reset --server= $*" \
    Type=oneshot Restart=no ExecStartPost= TimeoutStartSec=900
  : >"$permit"
  systemctl reset-failed "${units%% *}" 2>/dev/null
  systemctl start --quiet "${units%% *}" 2>/dev/null || fail_with_journal "$distribution server --cluster-reset has failed"
  # RKE2 leaves its static Pods running.
  stop_kubernetes
}

has_leader() {
  call_etcd leader 3 KV/Range 10 1 47
}

recover_kubeadm() {
  # Without an API server, nothing is written that another attempt would discard.
  copy_back '/manifests/'
  original=$(aside "$manifests/etcd.yaml")
  sed 's/^\( *\)- --data-dir=.*/&\n\1- --force-new-cluster/' "$original" >"$manifests/etcd.yaml"
  grep -q -e --force-new-cluster "$manifests/etcd.yaml" || fail 'the manifest of etcd has no flag --data-dir'
  : >"$permit"
  systemctl reset-failed kubelet
  systemctl start kubelet || exit
  wait_for 180 'etcd has not started alone' is_started has_leader
  stop_kubernetes
  rm -f "$manifests/etcd.yaml" "$work"/*.logs
  copy_back '^$'
}

is_leader_or_gone() {
  has_leader || has_ended "$etcd"
}

# k0s has no command for this.
recover_k0s() {
  copy_back '^$'
  "$base/bin/etcd" --force-new-cluster --data-dir="$etcd_data" --listen-client-urls="$etcd_url" \
    --advertise-client-urls="$etcd_url" --listen-peer-urls=https://127.0.0.1:2380 \
    --client-cert-auth --trusted-ca-file="$client_ca" --cert-file="$tls/etcd/server.crt" --key-file="$tls/etcd/server.key" \
    --peer-client-cert-auth --peer-trusted-ca-file="$peer_ca" --peer-cert-file="$peer_certificate" \
    --peer-key-file="$peer_key" >"$work/etcd.log" 2>&1 9>&- &
  etcd=$!
  (wait_for 120 '' is_leader_or_gone && has_leader) 2>/dev/null
  started=$?
  kill "$etcd" 2>/dev/null && wait "$etcd"
  [ "$started" = 0 ] || fail_with_log 'etcd has not started alone' "$work/etcd.log"
}

restore_kubeadm() {
  if has_hook init; then
    cp -a "$backup/files/." "$base" || exit
  else
    cmp -s "$backup/files/pki/ca.crt" "$(aside "$base/pki")/ca.crt" ||
      fail "the backup has another CA, and the host's system has no ${hooks#"$root"}/init"
    copy_back '/member$'
  fi
  tool=$(snapshot_tool)
  set --
  if can_raise_revision; then
    # A fixed raise would repeat the revisions of an earlier restore. No etcd writes 100,000 times in a second.
    run_step 600 "${tool##*/} snapshot status" "$tool" snapshot status --write-out=json "$backup/snapshot.db"
    raise=$(($(date +%s) * 100000 - $(grep -oE '"revision":[0-9]+' "$work/step.out" | cut -d: -f2)))
    set -- --bump-revision=$((raise > 1000000000 ? raise : 1000000000)) --mark-compacted
  fi
  rm -rf "$etcd_data/.restored"
  run_step 1800 "${tool##*/} snapshot restore" "$tool" snapshot restore "$backup/snapshot.db" "$@" \
    --data-dir="$etcd_data/.restored" --initial-cluster-token="$id"
  { mv "$etcd_data/.restored/member" "$etcd_data" && rmdir "$etcd_data/.restored"; } || exit
  chmod 700 "$etcd_data"
}

# The snapshot was restored before a manifest could tell the member's address.
publish_peer_url() {
  locate_etcd
  set -- etcdctl --endpoints="$etcd_url" --cacert="$client_ca" --cert="$client_certificate" --key="$client_key"
  run_step 30 'etcdctl member list' "$@" member list
  run_step 30 'etcdctl member update' "$@" member update "$(sed 's/,.*//;q' "$work/step.out")" \
    --peer-urls="$(value_of --initial-advertise-peer-urls "$etcd_settings")"
}

# `k0s restore` takes the member's address from the configuration in the archive, so that is the host's own.
restore_k0s() {
  config=$(value_of '(--config|[[:space:]]-c)' "$(unit_text k0scontroller)")
  cp -L "$root${config:-/etc/k0s/k0s.yaml}" "$backup/files/k0s.yaml" || exit
  ln -f "$backup/snapshot.db" "$backup/files/etcd-snapshot.db" || exit
  tar -czf "$backup/k0s.tar.gz" -C "$backup/files" k0s.yaml pki etcd-snapshot.db || exit
  run_step 1800 'k0s restore' k0s restore "$backup/k0s.tar.gz" --config-out="$work/k0s.yaml"
}

restore_rancher() {
  { mkdir -p "$base" && cp -a "$backup/files/." "$base"; } || exit
  use_token "$(cat "$base/token")"
  cluster_reset --cluster-reset-restore-path="$backup/snapshot.db" --etcd-s3=false
}

# usage: start_alone ID DISTRIBUTION restore|recover
start_alone() {
  reenter "$1" "$2"
  backup=$state/backup-$id
  case $stage in
  stopped | replacing | replaced)
    stop_kubernetes
    set_aside
    case $3-$distribution in
    restore-k3s | restore-rke2) restore_rancher ;;
    recover-k3s | recover-rke2) copy_back '^$' && cluster_reset ;;
    *) "$3_$distribution" ;;
    esac
    [ "$3" = recover ] || can_raise_revision || stop_containers all
    set_stage ready
    ;;
  ready) ;;
  *) fail "the restore has already ended on this host" ;;
  esac
  : >"$permit"
  # A reboot has removed a token that was mounted.
  [ ! -e "$backup/files/token" ] || use_token "$(cat "$backup/files/token")"
  if [ "$3-$distribution" = restore-kubeadm ] && has_hook init; then
    systemctl reset-failed kubelet
    run_init_hook
  fi
  start_kubernetes
  wait_for_api
  [ "$3-$distribution" != restore-kubeadm ] || publish_peer_url
}

# usage: complete_restore ID DISTRIBUTION
complete_restore() {
  reenter "$1" "$2"
  [ "$stage" = ready ] || [ "$stage" = released ] || fail 'the host does not have the new data'
  : >"$permit"
  start_kubernetes
  wait_for_api
  lift_fence
}
