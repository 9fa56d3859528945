# shellcheck shell=sh disable=SC2154
# Creates join credentials on a control plane. Follows host.sh and hooks.sh.
#
# Output: one line "credential: KEY=VALUE" for each value. The tools generate every secret and
# print it, so none is in a process's arguments.

# Longer than the time that the hook `join` may take.
lifetime=15m

# usage: run_tool NAME COMMAND SUBCOMMAND...
run_tool() {
  name=$1
  shift
  command -v "$1" >/dev/null ||
    fail "$1 is not installed; add it to environment.systemPackages on the control planes"
  run_limited "$name" 60 "$1 $2" "$@" || fail_with_output "$name"
}

# usage: emit KEY NAME PATTERN
# Prints the group of an extended regular expression, from the first line of a tool's output that
# matches.
emit() {
  value=$(sed -nE "s|$3|\\1|p" "$work/$2.out" | sed 1q)
  [ -n "$value" ] || fail "$distribution succeeded, but its output has no $1"
  printf 'credential: %s=%s\n' "$1" "$value"
}

# Encrypts the CAs with a new key and stores them in the Secret kubeadm-certs, which Kubernetes
# deletes after two hours. The key of the previous upload stops working.
upload_certificates() {
  # Without the cluster's configuration, kubeadm would ask dl.k8s.io for a version, and assume the
  # default directory of the certificates and a local etcd.
  run_tool configuration kubectl get configmap kubeadm-config --namespace=kube-system \
    --kubeconfig="$kubeconfig" --cache-dir="$work/cache" --output='jsonpath={.data.ClusterConfiguration}'
  {
    grep '^apiVersion:' "$work/configuration.out"
    # The upload uses none of these values, but kubeadm fails if it cannot detect them.
    printf '%s\n' 'kind: InitConfiguration' 'localAPIEndpoint: {advertiseAddress: 192.0.2.1}' \
      'nodeRegistration: {name: unused, criSocket: "unix:///unused"}' ---
    cat "$work/configuration.out"
  } >"$work/kubeadm.yaml"
  run_tool upload kubeadm init phase upload-certs --upload-certs --kubeconfig="$kubeconfig" \
    --config="$work/kubeadm.yaml"
  emit certificate-key upload '^([0-9a-f]{64})$'
}

# usage: create_join_credentials control-plane|worker
create_join_credentials() {
  make_work_directory
  if has_hook create-join-credentials; then
    run_hook create-join-credentials 120 "$1"
    exit_code=$?
    # Also after a failure, so that the operator can redact these values from the error output.
    grep -a . "$work/create-join-credentials.out" | sed 's/^/credential: /'
    [ "$exit_code" = 0 ] || fail_with_output create-join-credentials
    return 0
  fi
  detect_distribution
  case $distribution in
  kubeadm)
    run_tool token kubeadm token create --kubeconfig="$kubeconfig" --ttl="$lifetime" \
      --description='Created by NICO for one machine' --print-join-command
    emit token token '.* --token ([a-z0-9]{6}\.[a-z0-9]{16}).*'
    emit ca-cert-hash token '.* (sha256:[0-9a-f]{64}).*'
    [ "$1" = worker ] || upload_certificates
    ;;
  k0s)
    role=controller
    [ "$1" != worker ] || role=worker
    run_tool token k0s token create --role="$role" --expiry="$lifetime"
    emit token token '^([A-Za-z0-9+/=]+)$'
    ;;
  *)
    fail "NICO creates join credentials only for kubeadm and k0s; provide" \
      "${hooks#"$root"}/create-join-credentials on the control planes"
    ;;
  esac
}
