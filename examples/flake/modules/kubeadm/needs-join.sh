#!/bin/sh
# Succeeds while this node waits for credentials to join its cluster.
set -eu

# node.sh keeps the name of the command in this file until it has succeeded.
unfinished=/var/lib/kubelet/kubeadm/unfinished

if [ -e $unfinished ]; then
    [ "$(cat $unfinished)" = join ]
else
    [ ! -e /etc/kubernetes/kubelet.conf ] && [ "$(cat /etc/kubeadm/first-command)" = join ]
fi
