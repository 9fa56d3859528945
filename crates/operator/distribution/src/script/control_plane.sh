# shellcheck shell=sh disable=SC2154
# Checks the parts of a control plane node besides its API server and etcd. Follows host.sh.
#
# Each check prints its problem, or nothing if the part works or cannot be checked.

# Whether the settings of k3s, RKE2 or k0s may have moved or disabled the controller manager or the scheduler.
has_custom_components() {
  printf '%s\n' "$settings" | grep -qE -e 'secure-port|disable-(scheduler|controller-manager)' \
    -e 'disable-components.*kube-(scheduler|controller-manager)' ||
    values_of '(^|[^-]|--)bind-address' "$settings" | grep -qvxE '0\.0\.0\.0|127\.0\.0\.1|::1?'
}

# usage: check_component BINARY DEFAULT-PORT
check_component() {
  address='' port=''
  if [ "$distribution" = kubeadm ]; then
    if ! manifest=$(cat "$manifests/$1.yaml" 2>/dev/null); then
      echo "the static Pod manifest of $1 does not exist"
      return
    fi
    address=$(value_of --bind-address "$manifest") port=$(value_of --secure-port "$manifest")
  elif has_custom_components; then
    return
  fi
  case $address in '' | 0.0.0.0 | ::) address=localhost ;; esac
  # The certificate is self-signed, and the request carries no credentials.
  status=$(request "$1" "$request_timeout" --insecure --write-out '%{http_code}' \
    "https://$(url_host "$address"):${port:-$2}/healthz")
  exit_code=$?
  case $exit_code/$status in
  0/5*) echo "$1 is not healthy: /healthz returned status $status" ;;
  0/*) ;;
  *) is_local_failure "$exit_code" || echo "$1 is not healthy: $(curl_error "$1")" ;;
  esac
}

# Sets $virtual_ip and $virtual_ip_unit if the host has the unit of the generated flake.
find_virtual_ip() {
  virtual_ip='' virtual_ip_unit=''
  ! has_unit virtual-ip || virtual_ip_unit=$(unit_text virtual-ip)
  [ -z "$virtual_ip_unit" ] || virtual_ip=$(value_of VIRTUAL_IP "$virtual_ip_unit")
}

check_virtual_ip() {
  check=$root$(value_of CHECK "$virtual_ip_unit")
  [ -n "$virtual_ip" ] && [ -f "$check" ] || return 0
  problem="it cannot hold the virtual IP"
  for name in API_CERTIFICATE API_KEY SUPERVISOR_PORT; do
    export "$name=$(value_of "$name" "$virtual_ip_unit")"
  done
  timeout "$request_timeout" sh "$check" >/dev/null 2>"$work/check.error"
  exit_code=$?
  if [ "$exit_code" != 0 ]; then
    cause=$(curl_error check)
    echo "$problem: the check of keepalived fails: ${cause:-exit code $exit_code}"
  elif [ "$(timeout 1 systemctl show --property=MainPID --value virtual-ip 2>/dev/null)" = 0 ]; then
    echo "$problem: virtual-ip.service is not running"
  elif grep -qsx FAULT "$root/run/virtual-ip/state"; then
    echo "$problem: keepalived is in the state FAULT"
  fi
}

# Prints the first problem of a host whose API server is ready.
check_control_plane() {
  check_virtual_ip >"$work/problem-3" &
  if [ "$distribution" != none ] && ! has_hook ready; then
    check_component kube-controller-manager 10257 >"$work/problem-1" &
    check_component kube-scheduler 10259 >"$work/problem-2" &
  fi
  wait
  sed -n 1p "$work"/problem-?
}

report_virtual_ip() {
  if [ -n "$virtual_ip" ] && addresses=$(ip -oneline address show to "$virtual_ip" 2>/dev/null); then
    printf 'holds-virtual-ip: ' && yes_if [ -n "$addresses" ]
  fi
}
