# shellcheck shell=sh disable=SC2015,SC2154
# Connects the other hosts to the first node of a restore. Follows fence.sh and pods.sh.

# usage: release_host ID DISTRIBUTION SERVER TOKEN
# Lets an emptied host join the cluster of SERVER. With kubeadm and k0s, it then waits for credentials.
release_host() {
  reenter "$1" "$2"
  case $distribution in
  k3s | rke2) has_unit "${units%% *}" && join_server "$3" "$4" && return ;;
  *)
    if [ "$stage" = emptied ] && has_units_of "$distribution" && [ "$(check_needs_join)" != yes ]; then
      # Without a hook, nothing but `kubeadm join` by hand starts a control plane.
      [ "$distribution" = kubeadm ] && ! has_hook needs-join ||
        fail 'its system would initialize a new cluster; remove the machine from the cluster, and add it again'
    fi
    ;;
  esac
  lift_fence
  start_kubernetes
}

# usage: use_server ADDRESS
# The server that the host's system names may be lost, and the init node names none.
use_server() {
  url=https://$(url_host "$1"):6443
  [ "$distribution" = k3s ] || url=${url%:*}:9345
  mkdir -p "${join_settings%/*}"
  printf 'server: "%s"\n' "$url" >"$join_settings" || exit
  # A flag wins over that file.
  for name in $units; do
    command=$(command_of "$name" | sed -En "s,([[:space:]][\"']?(--server|-s)[\"'=[:space:]]+)https://[^[:space:]\"']*,\1$url,gp")
    [ -z "$command" ] || override "$name" "$command"
  done
}

join_server() {
  use_server "$1"
  [ "$distribution" != k3s ] || echo 'cluster-init: false' >>"$join_settings"
  use_token "$2"
  lift_fence
  start_kubernetes
  # etcd takes one new member at a time. A join that takes longer continues by itself.
  (wait_for 180 '' is_api_ready) 2>/dev/null
  return 0
}

has_lost_its_server() {
  server=$(value_of '(--server|(^|")server|(K3S|RKE2)_URL)' "$settings")
  [ -n "$server" ] && ! request server 5 --insecure "${server%/}/cacerts"
}

# usage: redirect_kubelet ADDRESS
# The kubeconfig of a k0s or kubeadm worker names the server through which it joined. A virtual IP or a load balancer
# gets some time to find the new one.
redirect_kubelet() {
  server=$(value_of ' server' "$(cat "$base/kubelet.conf" 2>/dev/null)")
  [ -n "$server" ] && ! (wait_for 15 '' request server 5 --insecure "$server/version") 2>/dev/null || return 0
  url=https://$(url_host "$1"):6443
  request server 5 --insecure "$url/version" || fail "it reaches neither $server nor $url"
  sed -i "s|^\( *server:\).*|\1 $url|" "$base/kubelet.conf" || exit
}

# An agent writes this file each time that it has got its configuration from a server.
is_agent_connected() {
  [ "$(date -r "${base%/*}/agent/kubelet.kubeconfig" +%s)" -ge "$(date -r "$join_settings" +%s)" ]
} 2>/dev/null

# usage: restart_worker ID DISTRIBUTION SERVER TOKEN
# After a restore, a worker's watches wait for revisions that etcd has not reached again, and its Node may be gone.
restart_worker() {
  enter "$1" "$2"
  use_token "$4"
  [ "$distribution" != kubeadm ] || units=kubelet
  case $distribution in
  k3s | rke2) ! has_lost_its_server || use_server "$3" ;;
  *) redirect_kubelet "$3" ;;
  esac
  start_kubernetes restart
  [ ! -e "$join_settings" ] || wait_for 60 "its agent has not connected to $3" is_agent_connected
}
