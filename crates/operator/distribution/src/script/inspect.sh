# shellcheck shell=sh disable=SC2154
# Checks the host's own API server, Kubernetes service and etcd member.
# Follows host.sh, hooks.sh, etcd.sh and control_plane.sh.
#
# Output:
#   distribution: NAME | none
#   boot-id: ID
#   api-server: unknown | ready | not-ready CAUSE
#   control-plane: not-ready CAUSE    only for a ready API server
#   holds-virtual-ip: yes | no        only if the host runs the unit virtual-ip
#   service: unknown | running | stopped
#   etcd: unknown | no-data | down CAUSE | running STATUS [MEMBER-LIST]
#   etcd-listens: yes    only for a member that is down, and accepts connections
#   etcd-quota: BYTES    only for a running member
#   etcd-version: MAJOR.MINOR    that of the member's data
#   token-id: ID        only for a server of k3s or RKE2
#   needs-join: yes | no | unknown CAUSE
#   no-node: yes | no
#   hooks: yes | no
#   volume: PATH        for each volume of the local-path provisioner of k3s
#   version: VERSION    only for a ready API server on a host without a Node
# STATUS and MEMBER-LIST are gRPC responses in base64.

request_timeout=3
curl_timed_out=28

# usage: credential KEY
# Prints the path of a file with a certificate or key of the kubeconfig.
credential() {
  if sed -n "/^[ -]*$1-data:/{s/^[^:]*:[ \"]*\([^\"]*\).*/\1/p;q;}" "$kubeconfig" |
    base64 -d >"$work/$1" 2>/dev/null && [ -s "$work/$1" ]; then
    echo "$work/$1"
  else
    echo "$root$(sed -n "/^[ -]*$1:/{s/^[^:]*:[ \"]*\([^\"]*\).*/\1/p;q;}" "$kubeconfig")"
  fi
}

url_host() {
  case $1 in
  *:*) echo "[$1]" ;;
  *) echo "$1" ;;
  esac
}

# The kubeconfig of such a server leads to the API servers of other hosts.
is_api_server_disabled() {
  printf '%s\n' "$settings" |
    grep -qE -e "--disable-apiserver(=true|[^=]|\$)|disable-apiserver[\"']?: *[\"']?true"
}

# Sets $api_url and $connect_to, or prints the result and fails.
locate_api_server() {
  connect_to=::
  if [ "$distribution" = kubeadm ]; then
    # admin.conf names the cluster's endpoint, at which any control plane may answer.
    if ! manifest=$(cat "$manifests/kube-apiserver.yaml" 2>/dev/null); then
      echo 'not-ready the static Pod manifest of kube-apiserver does not exist'
      return 1
    fi
    address=$(value_of --advertise-address "$manifest")
    port=$(value_of --secure-port "$manifest")
    api_url=https://$(url_host "$address"):${port:-6443}
    bound=$(value_of --bind-address "$manifest")
    case $bound in
    '' | 0.0.0.0 | ::) ;;
    *) connect_to=::$(url_host "$bound"): ;;
    esac
    [ -z "$address" ] || [ ! -s "$kubeconfig" ] || return 0
  elif [ "$distribution" = none ] || is_api_server_disabled; then
    :
  elif [ "$distribution" = k0s ] && has_custom_data_directory; then
    :
  elif [ -s "$kubeconfig" ]; then
    api_url=$(sed -n '/^[ -]*server:/{s/^[^:]*:[ "]*\([^"]*\).*/\1/p;q;}' "$kubeconfig")
    [ -z "$api_url" ] || return 0
  elif ! has_custom_data_directory && [ -z "$(value_of write-kubeconfig "$settings")" ]; then
    echo "not-ready $distribution has not written ${kubeconfig#"$root"}"
    return 1
  fi
  echo unknown
  return 1
}

# usage: ask_api_server PATH
# Prints the HTTP status; the response is in $work/PATH.body.
ask_api_server() {
  request "$1" "$request_timeout" --write-out '%{http_code}' --connect-to "$connect_to" \
    --cacert "$(credential certificate-authority)" --cert "$(credential client-certificate)" \
    --key "$(credential client-key)" "${api_url%/}/$1"
}

# Prints the flag that the static Pod of the API server has refused. Values stay on the host, because they may be secret.
refused_flag() {
  set -- "$root"/var/log/pods/kube-system_kube-apiserver-*/kube-apiserver/*.log
  [ -e "$1" ] || return
  # shellcheck disable=SC2012
  tail -n 3 "$(ls -t "$@" | sed 1q)" | sed -nE '
    s/.* Error: (unknown flag: --[A-Za-z0-9_.-]+).*/kube-apiserver: \1/p
    s/.* Error: invalid argument .* for "(--[a-z0-9-]+)" flag.*/kube-apiserver: invalid argument for \1/p' | grep -m 1 .
}

check_api_server() {
  if has_hook ready; then
    if run_hook ready "$query_timeout"; then echo ready; else printf 'not-ready %s\n' "$(summary ready)"; fi
    return
  fi
  if ! command -v curl >/dev/null; then
    echo unknown
    return
  fi
  locate_api_server || return 0
  status=$(ask_api_server readyz)
  exit_code=$?
  if is_local_failure "$exit_code"; then
    echo unknown
  elif [ "$exit_code" != 0 ]; then
    printf 'not-ready %s\n' "$(refused_flag || curl_error readyz)"
  elif [ "$status" = 200 ]; then
    echo ready
    ! has_no_node || ask_api_server version >/dev/null
  else
    # 403 counts too: an API server refuses requests until it has read the RBAC rules from etcd.
    checks=$(grep -oE '\[-\][A-Za-z0-9/_.-]+' "$work/readyz.body" | sed -n '1,5s/^...//p' | paste -sd, -)
    echo "not-ready /readyz returned status $status${checks:+ (failed checks: $checks)}"
  fi
}

# Asks the member itself for the names of the keys from "/bo" to "/bp".
token_in_etcd() {
  [ -s "$token_file" ] && call_etcd token 1 KV/Range 10 3 47 98 111 18 3 47 98 112 56 1 64 1 || return 0
  grep -aoE '/bootstrap/[0-9a-f]{12}' "$work/token.body" | sed 's,.*/,token-id: ,'
}

token_on_disk() {
  [ ! -s "$token_file" ] || sed 's/.*::server://' "$token_file" | tr -d '\n' | sha256sum | sed -E 's/(.{12}).*/token-id: \1/'
}

# Prints the error with which the service or one of its programs has just exited. The status is no place for a whole
# log line, which may list flags.
last_fatal_error() {
  # shellcheck disable=SC2016
  timeout 1 journalctl --quiet --output=cat --lines=3000 --since=-30s "_SYSTEMD_UNIT=${units%% *}.service" 2>/dev/null |
    grep -aoE 'level=fatal msg=.*|unknown flag: --[[:alnum:]-]+|flag provided but not defined: -[[:alnum:]-]+' |
    sed -En '${s/^level=fatal msg="?//; s/"$//; s/K10[^ ]*/.../g; s,[^ /]*:[^ ]*@,...@,g; p;}' | tr -cd '[:print:]' | cut -c1-200
}

check_etcd() {
  find_etcd
  if [ "$etcd_state" != has-data ]; then
    echo "$etcd_state"
    return
  fi
  stored_etcd_version >"$work/etcd-version" 2>/dev/null &
  call_etcd members "$request_timeout" Cluster/MemberList &
  member_list=$!
  if call_etcd status "$request_timeout" Maintenance/Status; then
    # A learner refuses to list the members.
    wait "$member_list" || : >"$work/members.body"
    echo "running $(base64 -w0 "$work/status.body") $(base64 -w0 "$work/members.body")"
    echo "etcd-quota: $(etcd_quota)"
    token_in_etcd
    wait
    return
  fi
  wait
  case $code in
  # These gRPC statuses come from a running member that has authentication enabled.
  local | 3 | 7 | 16) echo unknown ;;
  *)
    printf 'down %s\n' "$error"
    # After its start, etcd accepts connections at once, but responds only once it has had a quorum.
    [ "$exit_code" != "$curl_timed_out" ] || echo 'etcd-listens: yes'
    ;;
  esac
}

# A service that waits for its next restart has no process, and counts as stopped.
check_service() {
  # shellcheck disable=SC2086
  if [ -z "$units" ] || { [ -z "$named_units" ] && ! has_units_of "$distribution"; } ||
    ! processes=$(timeout "$request_timeout" systemctl show --property=MainPID --value $units 2>/dev/null); then
    echo unknown
    return
  fi
  case $processes in
  *[1-9]*) echo running ;;
  *0*) echo stopped ;;
  *) echo unknown ;;
  esac
}

# A k0s controller runs a kubelet only with one of two flags. The kubelet's kubeconfig shows a worker
# whose flag is in a place that load_settings does not read.
has_no_node() {
  has_hook no-node || {
    [ "$distribution" = k0s ] && has_unit k0scontroller && [ ! -e "$root/var/lib/k0s/kubelet.conf" ] &&
      ! printf '%s\n' "$settings" | grep -qE -e '--(enable-worker|single)(=[tT1]|[^=]|$)'
  }
}

yes_if() {
  if "$@"; then echo yes; else echo no; fi
}

inspect() {
  make_work_directory
  detect_distribution
  load_settings
  token_file=$root/var/lib/rancher/$distribution/server/token
  find_virtual_ip
  {
    check_api_server >"$work/api-server"
    ! grep -qx ready "$work/api-server" || check_control_plane >"$work/control-plane"
  } &
  check_service >"$work/service" &
  check_needs_join >"$work/join" &
  etcd=$(check_etcd)
  wait
  read -r api_server <"$work/api-server"
  read -r service <"$work/service"
  if [ "$api_server" = unknown ] && [ "$service" = stopped ]; then
    [ "$distribution" = none ] || service_of=$distribution
    api_server="not-ready the service of ${service_of:-Kubernetes} is not running"
  fi
  case $api_server in
  not-ready*) fatal=$(last_fatal_error) && api_server="not-ready ${fatal:+$fatal; }${api_server#not-ready }" ;;
  esac
  case $etcd in running*) ;; *) token_on_disk ;; esac
  printf 'distribution: %s\napi-server: %s\nservice: %s\netcd: %s\n' \
    "$distribution" "$api_server" "$service" "$etcd"
  sed 's/^/boot-id: /' /proc/sys/kernel/random/boot_id 2>/dev/null || :
  [ ! -s "$work/control-plane" ] || sed 's/^/control-plane: not-ready /' "$work/control-plane"
  [ ! -s "$work/etcd-version" ] || sed 's/^/etcd-version: /' "$work/etcd-version"
  report_virtual_ip
  read -r needs_join <"$work/join"
  printf 'needs-join: %s\n' "$needs_join"
  printf 'no-node: ' && yes_if has_no_node
  printf 'hooks: ' && yes_if has_hooks
  for volume in "$root"/var/lib/rancher/k3s/storage/*; do
    [ ! -e "$volume" ] || case $volume in
    *[![:print:]]*) echo 'volume: /var/lib/rancher/k3s/storage' ;;
    *) printf 'volume: %s\n' "${volume#"$root"}" ;;
    esac
  done | sed -n 1,100p
  [ ! -s "$work/version.body" ] ||
    sed -n 's/.*"gitVersion": *"\([A-Za-z0-9.+-]\{1,64\}\)".*/version: \1/p' "$work/version.body"
}
