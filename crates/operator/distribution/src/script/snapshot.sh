# shellcheck shell=sh disable=SC2034,SC2154
# Reads what a backup contains. Follows host.sh and etcd.sh.

# Sets $base, the directory of the cluster's secrets, $secrets, their files in it, and $ca, the certificate by which
# nodes know their cluster.
locate_secrets() {
  base='' secrets='' ca=/nonexistent authorities=''
  case $distribution in
  k3s | rke2)
    base=$root/var/lib/rancher/$distribution/server
    secrets='token tls/service.key cred/encryption-config.json' ca=$base/tls/server-ca.crt
    authorities='tls/server-ca tls/client-ca tls/request-header-ca tls/etcd/server-ca tls/etcd/peer-ca'
    ;;
  k0s | kubeadm)
    base=$root/var/lib/k0s
    [ "$distribution" = k0s ] || base=$root/etc/kubernetes
    secrets='pki/sa.key pki/sa.pub' ca=$base/pki/ca.crt
    authorities='pki/ca pki/front-proxy-ca pki/etcd/ca'
    ;;
  esac
  for authority in $authorities; do
    secrets="$secrets $authority.crt $authority.key"
  done
}

# usage: command_of UNIT
# The text is in systemd's syntax, and must not reach a shell.
command_of() {
  unit_text "$1" | sed -n 's/^ExecStart=//p' | sed -n '$p'
}

# Prints the command with which the unit starts a server of k3s or RKE2, unless a script does that.
server_command() {
  command_of "${units%% *}" | grep -E '^"?[^ ]*(k3s|rke2)"? +"?server'
}

# Prints the version of Kubernetes in the host's system, or nothing.
installed_version() {
  case $distribution in
  k3s | rke2) set -- "$(server_command | sed 's/"//g; s/ .*//')" --version ;;
  k0s) set -- k0s version ;;
  kubeadm) set -- kubeadm version --output=short ;;
  *) return 0 ;;
  esac
  timeout 10 "$@" 2>/dev/null | grep -oE 'v[0-9]+\.[0-9]+\.[0-9]+[A-Za-z0-9.+-]*' | sed 1q
}

# usage: authorized_keys_of USER
# Prints the files in which the SSH server looks for the user's keys, if it lets the user in with a key.
authorized_keys_of() {
  sshd -T -C "user=$1" >"$work/sshd" 2>/dev/null && grep -qix 'pubkeyauthentication yes' "$work/sshd" || return 0
  [ "$1" != root ] || ! grep -qixE 'permitrootlogin (no|forced-commands-only)' "$work/sshd" || return 0
  home=$(awk -F: -v user="$1" '$1 == user { print $6 }' /etc/passwd)
  awk -v user="$1" -v home="$home" 'tolower($1) == "authorizedkeysfile" {
    for (i = 2; i <= NF; i++) { gsub(/%u/, user, $i); gsub(/%h/, home, $i); print ($i ~ /^\// ? "" : home "/") $i }
  }' "$work/sshd" | while read -r file; do
    [ ! -f "$root$file" ] || awk 1 "$root$file"
  done
}

# Output:
#   backup-distribution: NAME | none
#   backup-version: VERSION
#   backup-alarm: TYPE          for each active alarm
#   backup-file: PATH BASE64    for each secret
#   backup-ssh-key: LINE        for each authorized key of root, and of the user who has become root for this script
#   backup-snapshot: follows
# and then etcd's gRPC responses. Nothing is written to the host's disk.
read_backup() {
  make_work_directory
  detect_distribution
  load_settings
  find_etcd
  case $etcd_state in
  no-data) fail 'it has no etcd data; NICO cannot back up SQLite or an external datastore' ;;
  unknown) fail 'NICO cannot find its etcd member' ;;
  esac
  locate_secrets
  [ "$distribution" = none ] || [ -s "$ca" ] || fail "it has no CA certificate in ${ca#"$root"}"
  printf 'backup-distribution: %s\nbackup-version: %s\n' "$distribution" "$(installed_version)"
  ! call_etcd status 10 Maintenance/Status || grep -aoE 'alarm:(NOSPACE|CORRUPT)' "$work/status.body" | sed 's/^alarm:/backup-& /'
  for file in $secrets; do
    [ ! -f "$base/$file" ] || printf 'backup-file: %s %s\n' "$file" "$(base64 -w0 "$base/$file")"
  done
  for user in root ${SUDO_USER:-${DOAS_USER:-}}; do
    authorized_keys_of "$user" | sed 's/^/backup-ssh-key: /'
  done
  echo 'backup-snapshot: follows'
  write_bytes 0 0 0 0 0 >"$work/request"
  # A member without a leader may be far behind the others.
  curl --disable --silent --show-error --globoff --noproxy '*' --connect-timeout 10 --speed-limit 1 --speed-time 120 \
    --http2 --cacert "$client_ca" --cert "$client_certificate" --key "$client_key" --dump-header "$work/headers" \
    --header 'content-type: application/grpc' --header 'te: trailers' --header 'hasleader: true' \
    --data-binary "@$work/request" "$etcd_url/etcdserverpb.Maintenance/Snapshot" 2>"$work/snapshot.error" ||
    fail "etcd does not send a snapshot: $(curl_error snapshot)"
  grep -q '^grpc-status: *0' "$work/headers" ||
    fail "etcd refuses a snapshot: $(sed -n 's/^grpc-message: *\([[:print:]]*\).*/\1/p' "$work/headers")"
}
