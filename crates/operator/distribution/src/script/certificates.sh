# shellcheck shell=sh disable=SC2154
# Reads and renews the certificates of Kubernetes. Follows host.sh.
#
# The output of read_certificates is one line "certificate: BASE64 PATH" for each. No key is read.
#
# The files are listed by name, because one that another version left behind would never be renewed. The kubelets of
# kubeadm and k0s rotate their own certificates.

certificate_files() {
  case $distribution in
  k3s | rke2)
    for name in client-admin client-controller client-kube-apiserver client-scheduler serving-kube-apiserver \
      etcd/client etcd/peer-server-client etcd/server-client; do
      echo "/var/lib/rancher/$distribution/server/tls/$name.crt"
    done
    echo "/var/lib/rancher/$distribution/server/tls/dynamic-cert.json"
    printf "/var/lib/rancher/$distribution/agent/%s-kubelet.crt\n" client serving
    ;;
  k0s)
    printf '/var/lib/k0s/pki/%s.crt\n' admin apiserver-etcd-client apiserver-kubelet-client ccm front-proxy-client \
      scheduler server etcd/peer etcd/server
    ;;
  kubeadm)
    # A worker has only kubelet.conf.
    printf '/etc/kubernetes/%s.conf\n' admin controller-manager scheduler
    printf '/etc/kubernetes/pki/%s.crt\n' apiserver apiserver-etcd-client apiserver-kubelet-client front-proxy-client \
      etcd/healthcheck-client etcd/peer etcd/server
    ;;
  esac
}

read_certificates() {
  detect_distribution
  for file in $(certificate_files); do
    [ -s "$root$file" ] || continue
    case $file in
    *.conf) content=$(sed -n '/^ *client-certificate-data: */{s///p;q;}' "$root$file") ;;
    *.json) content=$(sed -n 's/.*"tls\.crt": *"\([^"]*\)".*/\1/p' "$root$file") ;;
    *) content=$(sed -n '/-BEGIN CERTIFICATE-/,/-END CERTIFICATE-/{p;/-END/q;}' "$root$file" | base64 -w0) ;;
    esac
    echo "certificate: $content $file"
  done
}

# Follows hooks.sh too. k3s, RKE2 and k0s renew certificates that expire soon when they start.
renew_certificates() {
  detect_distribution
  [ "$distribution" = kubeadm ] && [ -e "$manifests/kube-apiserver.yaml" ] || return 0
  make_work_directory
  run_limited renew 120 'kubeadm certs renew' kubeadm certs renew all || fail_with_output renew
}
