#!/bin/sh
# Stands for Flannel with the backend host-gw, after pkg/subnet/kube/kube.go of flannel-io/flannel. Like it, this
# reads the Node's range and annotates the Node only at its start, and routes only to Nodes with that annotation.
#
# Environment: NODE_NAME, NODE_IP.
set -eu
export HOME=/run/flannel
annotation=flannel.alpha.coreos.com/public-ip
node() { kubectl --kubeconfig /etc/kubernetes/kubelet.conf "$@"; }
admin() { kubectl --kubeconfig /etc/kubernetes/admin.conf "$@"; }

mkdir -p $HOME
until [ -e /etc/kubernetes/kubelet.conf ] && range=$(node get node "$NODE_NAME" --output 'jsonpath={.spec.podCIDR}') &&
  [ -n "$range" ] && node annotate node "$NODE_NAME" --overwrite "$annotation=$NODE_IP"; do
  sleep 2
done
ip route flush "$range" proto boot
echo "FLANNEL_SUBNET=$range" >$HOME/subnet.env

fields="{.type} {.object.spec.podCIDR} {.object.metadata.annotations.$(echo $annotation | sed 's/\./\\./g')}"
while :; do
  node get nodes --watch --output-watch-events --output "jsonpath=$fields{'\n'}" | while read -r event range address; do
    case $event-$address in
    *- | *-"$NODE_IP") ;;
    DELETED-*) ip route flush "$range" proto boot ;;
    *) ip route replace "$range" via "$address" ;;
    esac
  done || true
  # A kubelet may read only its own Node.
  if [ -e /etc/kubernetes/admin.conf ]; then
    admin create clusterrole flannel --verb list,watch --resource nodes || true
    admin create clusterrolebinding flannel --clusterrole flannel --group system:nodes || true
  fi
  sleep 3
done
