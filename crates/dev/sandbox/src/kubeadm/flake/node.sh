#!/bin/sh
# Brings this node to the state that its system describes. A rollback runs the same script of the
# previous system, which restores the API server's manifest and the kubelet's flags.
#
# Environment: ROLE (control-plane or worker), VERSION (such as 1.34.3).
set -eu

# What was last applied. `kubeadm reset` removes it.
applied=/var/lib/kubelet/applied
secrets=/var/lib/nio/files
api_server_flags=/etc/kubeadm/patches/kube-apiserver-flags+json.json
kubelet_unit=/etc/systemd/system/kubelet.service
configuration=/run/kubeadm.yaml
trap 'rm -f $configuration' EXIT

# Of all releases, because an upgrade replaces kube-proxy on a worker before it reaches that worker.
import_images() {
  for archive in /opt/images/*.tar; do
    ctr --namespace k8s.io images import "$archive"
  done
}

# Fills in the secrets without passing them as arguments of a process. NICO has no certificate key,
# so it is derived from the other token, which all machines share.
write_configuration() (
  umask 077
  token=$(cat $secrets/bootstrap-token)
  key=$(sha256sum <$secrets/join-token)
  printf 's/@TOKEN@/%s/\ns/@CERTIFICATE_KEY@/%s/\n' "$token" "${key%% *}" |
    sed -f - "/etc/kubeadm/$1.yaml" >$configuration
)

init_or_join() {
  # NICO retries a failed activation, and kubeadm refuses to run on its own leftovers.
  [ ! -e /var/lib/kubelet/config.yaml ] || kubeadm reset --force
  mkdir -p /etc/kubernetes/manifests
  command=$(cat /etc/kubeadm/first-command)
  write_configuration "$command"
  if [ "$command" = init ]; then
    kubeadm init --config $configuration --upload-certs --skip-token-print --skip-certificate-key-print
  else
    kubeadm join --config $configuration
  fi
}

cluster_is_upgraded() {
  kubectl --kubeconfig /etc/kubernetes/admin.conf --namespace kube-system \
    get configmap kubeadm-config --output yaml | grep -q "kubernetesVersion: v$VERSION$"
}

# NICO updates one control plane at a time, and the first one upgrades the cluster.
upgrade() {
  # The sandbox has no CoreDNS, and the health check Job needs the real `pause` binary.
  set -- --etcd-upgrade=false --ignore-preflight-errors \
    SystemVerification,CoreDNSUnsupportedPlugins,CoreDNSMigration,CreateJob,ImagePull
  [ "$ROLE" = worker ] || set -- "$@" --patches /etc/kubeadm/patches
  if [ "$ROLE" = control-plane ] && ! cluster_is_upgraded; then
    kubeadm upgrade apply "v$VERSION" --yes "$@"
  else
    kubeadm upgrade node "$@"
  fi
}

# Like the procedure in "Reconfiguring a kubeadm cluster", this returns before the API server has
# restarted. NICO has to find out whether it works.
reconfigure_api_server() {
  write_configuration init
  kubeadm init phase control-plane apiserver --config $configuration
}

if [ ! -e $applied/version ]; then
  import_images
  init_or_join
  mkdir -p $applied
  cat $kubelet_unit >$applied/kubelet.service
elif [ "$(cat $applied/version)" != "$VERSION" ]; then
  upgrade
elif [ "$ROLE" = control-plane ] && ! cmp -s $api_server_flags $applied/api-server-flags; then
  reconfigure_api_server
fi
echo "$VERSION" >$applied/version
[ "$ROLE" = worker ] || cat $api_server_flags >$applied/api-server-flags

if ! cmp -s $kubelet_unit $applied/kubelet.service; then
  cat $kubelet_unit >$applied/kubelet.service
  systemctl restart kubelet.service
fi
