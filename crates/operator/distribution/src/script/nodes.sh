# shellcheck shell=sh disable=SC2154
# Removes what a restored cluster remembers of a host that has changed since. Follows inspect.sh and fence.sh.

# usage: call_api METHOD PATH
# Sets $status to that of the response.
call_api() {
  status=$(request api 10 --request "$1" --write-out '%{http_code}' --connect-to "$connect_to" \
    --cacert "$(credential certificate-authority)" --cert "$(credential client-certificate)" \
    --key "$(credential client-key)" "${api_url%/}/api/v1/$2") || fail "cannot $1 $2: $(curl_error api)"
  case $status in
  2* | 404) ;;
  *) fail "cannot $1 $2: status $status" ;;
  esac
}

is_gone() {
  call_api GET "$1"
  [ "$status" = 404 ]
}

# usage: forget_node NAME node|password
forget_node() {
  make_work_directory
  detect_distribution
  load_settings
  locate_api_server >/dev/null || fail 'NICO cannot find its API server'
  case $distribution in
  k3s | rke2) call_api DELETE "namespaces/kube-system/secrets/$1.node-password.$distribution" ;;
  esac
  [ "$2" = node ] || return 0
  call_api DELETE "nodes/$1"
  # k3s removes the Node's etcd member first, and must not mistake a new one for it.
  wait_for 60 "the Node $1 still exists" is_gone "nodes/$1"
}

# Output: restore-token: TOKEN
read_token() {
  detect_distribution
  locate_secrets
  [ ! -s "$base/token" ] || sed 's/.*::server://; s/^/restore-token: /' "$base/token"
}

# The server generates the token, so that it is in no process's arguments.
rotate_token() {
  detect_distribution
  locate_secrets
  make_work_directory
  binary=$(server_command | sed -E 's/^"?([^ "]*).*/\1/')
  before=$(cat "$base/token")
  run_limited rotate 45 "$distribution token rotate" "${binary:-$distribution}" token rotate || fail_with_output rotate
  [ "$(cat "$base/token")" != "$before" ] || fail "$distribution token rotate has not changed ${base#"$root"}/token"
}
