# shellcheck shell=sh disable=SC2154
# Reads and corrects what a restored cluster remembers of a host. Follows inspect.sh and fence.sh.

# usage: call_api METHOD PATH [PATCH]
# Sets $status to that of the response.
call_api() {
  status=$(request api 10 --request "$1" --write-out '%{http_code}' --connect-to "$connect_to" \
    ${3:+--header content-type:application/strategic-merge-patch+json --data-binary "$3"} \
    --cacert "$(credential certificate-authority)" --cert "$(credential client-certificate)" \
    --key "$(credential client-key)" "${api_url%/}/${api_group:-api}/v1/$2") || fail "cannot $1 $2: $(curl_error api)"
  case $status in
  2* | 404) ;;
  *) fail "cannot $1 $2: status $status" ;;
  esac
}

is_gone() {
  call_api GET "$1"
  [ "$status" = 404 ]
}

open_api() {
  make_work_directory
  detect_distribution
  load_settings
  locate_api_server >/dev/null || fail 'NICO cannot find its API server'
}

# usage: read_ranges NAME
# Output: restore-ranges: none | [RANGE...]
read_ranges() {
  open_api
  ranges=none
  is_gone "nodes/$1" || ranges=$(tr -d ' \n' <"$work/api.body" | sed -n 's/.*"podCIDRs":\[\([^]]*\)\].*/\1/p' | tr '",' '  ')
  echo "restore-ranges: $ranges"
}

# usage: forget_password NAME
forget_password() {
  open_api
  case $distribution in
  k3s | rke2) call_api DELETE "namespaces/kube-system/secrets/$1.node-password.$distribution" ;;
  esac
}

# usage: revoke_accounts LABEL [NAME=UID...]
# Deletes the ServiceAccounts of personal kubeconfigs, except those that are listed.
revoke_accounts() {
  open_api
  label=$1 kept='' accounts=namespaces/nico-users/serviceaccounts
  shift
  for account; do
    is_gone "$accounts/${account%%=*}" || ! grep -qF "\"${account#*=}\"" "$work/api.body" ||
      kept="$kept,metadata.name%21%3D${account%%=*}"
  done
  call_api DELETE "$accounts?labelSelector=$label&fieldSelector=${kept#,}"
}

not_ready='"conditions":[{"type":"Ready","status":"Unknown","reason":"Restored","message":"the host joins the restored cluster"}]'

# usage: hand_over_node NAME
# kubeadm refuses to join while the Node is Ready, and NICO replaces a Node that has another machine ID than its host.
hand_over_node() {
  forget_password "$1"
  call_api PATCH "nodes/$1/status" '{"status":{"nodeInfo":{"machineID":""},'"$not_ready}}"
}

# usage: distrust_node NAME
# A restored Node is as Ready as it was in the backup.
distrust_node() {
  open_api
  call_api PATCH "nodes/$1/status" "{\"status\":{$not_ready}}"
}

renewal_of() (
  api_group=apis/coordination.k8s.io
  call_api GET "namespaces/kube-node-lease/leases/$1"
  sed -n 's/.*"renewTime": *"\([^"]*\)".*/\1/p' "$work/api.body"
)

has_lease_moved() {
  renewal=$(renewal_of "$1") && [ "$renewal" != "$2" ]
}

# usage: wait_for_lease NAME
# Without a Node, nothing from the backup could pass for the worker's state.
wait_for_lease() {
  open_api
  ! is_gone "nodes/$1" || return 0
  first=$(renewal_of "$1") || exit
  wait_for 120 "the kubelet of $1 has not renewed its Lease" has_lease_moved "$1" "$first"
}

is_in_worker_profile() {
  ! is_gone "namespaces/kube-system/configmaps/worker-config-default-$1" || return 1
  grep -qE '"nodeLocalLoadBalancing": *"\{\\"enabled\\":true' "$work/api.body" || return 0
  grep -oE '"apiServerAddresses": *"([^"\\]|\\.)*' "$work/api.body" | grep -qwFf "$work/addresses"
}

# A k0s worker gives the addresses in its profile to its load balancer, and hears of new ones only through that. The
# controller corrects the profile once the Lease of the backup's leader has expired.
wait_for_worker_profile() {
  open_api
  ip -oneline address show | sed 's,.* inet6\? \([^/ ]*\).*,\1,' >"$work/addresses"
  wait_for 180 'k0s has not added this controller to the worker profile' \
    is_in_worker_profile "$(installed_version | sed -E 's/v([0-9]+\.[0-9]+).*/\1/')"
}

# usage: forget_node NAME
forget_node() {
  forget_password "$1"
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
