# shellcheck shell=sh disable=SC2154
# Gives each container its turn in its Pod, as the kubelet does: the main containers end first, and then the sidecars, from the
# last to the first. Only the API knows which containers are sidecars.

# A line for each Pod of the Node: its namespace and name, and its sidecars.
sidecars=${0%/*}/sidecars

list_sidecars() {
  detect_distribution
  case $distribution in
  k3s | rke2) KUBECONFIG=$root/var/lib/rancher/$distribution/agent/kubelet.kubeconfig ;;
  k0s) KUBECONFIG=$root/var/lib/k0s/kubelet.conf ;;
  *) KUBECONFIG=$root/etc/kubernetes/kubelet.conf ;;
  esac
  export KUBECONFIG
  kubectl="$(bundled_tool kubectl) --request-timeout=4s --cache-dir=${0%/*}/cache"
  user=$($kubectl auth whoami -o 'jsonpath={.status.userInfo.username}') || return
  $kubectl get pods --all-namespaces --field-selector "spec.nodeName=${user#system:node:}" -o 'jsonpath={range .items[*]}
{.metadata.namespace}/{.metadata.name}{range .spec.initContainers[?(@.restartPolicy=="Always")]} {.name}{end}{end}
' >"$sidecars.$$" && mv "$sidecars.$$" "$sidecars"
}

# usage: turn_of POD CONTAINER
turn_of() {
  later=$(sed -n "s,^$1 \\(.*\\), \\1 ,p" "$sidecars" 2>/dev/null | sed -n "s/.* $2 /$2 /p")
  # shellcheck disable=SC2086
  set -- $later
  echo $#
}

# usage: await_turn POD TURN TIME
await_turn() {
  grep -F " $1 " "$containers" | while read -r other _ _ _ _ _ other_turn _; do
    while [ "$other_turn" -lt "$2" ] && is_running "$other" && [ "$(date +%s)" -lt "$3" ]; do sleep 0.1; done
  done
}
