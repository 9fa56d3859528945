# shellcheck shell=sh
# Removes everything that $DISTRIBUTION left on this machine, so that it can join another cluster.
# For k3s and RKE2, the argument is the path of their killall script, which stops containers and
# removes mounts, interfaces and firewall rules. `killall_pods` does the same for the others.
#
# Anything that cannot be removed is reported, but the script still succeeds. A failed activation
# would be rolled back, and the previous system would start Kubernetes with half of its data.
set -u

# Run only on a switch to this system, which has already stopped Kubernetes. Activation scripts also
# run at boot, when someone may have selected an old boot entry on a machine that is in a cluster.
case ${NIXOS_ACTION-} in
switch | test) ;;
*) exit 0 ;;
esac

# $data is emptied last, so that an interrupted run is repeated at the next switch.
case ${DISTRIBUTION:-k3s} in
k3s)
    data=/var/lib/rancher
    directories="/run/k3s /run/flannel /var/lib/cni /var/lib/kubelet /etc/rancher"
    ;;
rke2)
    data=/var/lib/rancher
    directories="/run/k3s /run/flannel /run/calico /var/lib/calico /var/lib/cni /var/lib/kubelet
        /etc/cni/net.d /opt/cni/bin /etc/rancher"
    ;;
k0s)
    data=/var/lib/k0s
    # Every kubelet creates /var/lib/kubelet/device-plugins, whatever its root directory is.
    directories="/run/k0s /var/lib/cni /var/lib/kubelet /etc/cni/net.d /opt/cni/bin /etc/k0s"
    ;;
kubeadm)
    data=/etc/kubernetes
    # Docker also has files in /run/containerd.
    directories="/run/containerd/io.containerd.runtime.v2.task/k8s.io /run/containerd/runc/k8s.io
        /run/containerd/io.containerd.grpc.v1.cri /run/flannel /var/lib/cni /var/lib/kubelet
        /var/lib/containerd /var/lib/etcd /etc/cni/net.d /opt/cni/bin"
    ;;
*)
    echo "leave-cluster.sh does not know where $DISTRIBUTION keeps its data, and removes nothing" >&2
    exit 0
    ;;
esac
[ -n "$(ls -A "$data" 2>/dev/null)" ] || exit 0

remove_interfaces() {
    for link; do
        if ip link delete "$link" 2>/dev/null; then
            echo "removed the interface $link"
        fi
    done
}

# Removes the firewall chains and rules that match the regular expression $1. kube-proxy may have chosen either backend.
remove_rules() {
    for tool in iptables ip6tables iptables-legacy ip6tables-legacy; do
        rules=$("$tool-save" 2>/dev/null) || continue
        printf '%s\n' "$rules" | grep -Eq "$1" || continue
        printf '%s\n' "$rules" | grep -Ev "$1" | "$tool-restore" ||
            echo "cannot remove the cluster's $tool rules; reboot the machine to remove them" >&2
    done
}

with_descendants() {
    while read -r process; do
        echo "$process"
        pgrep --parent "$process" | with_descendants
    done
}

# Containers outlive containerd, as children of its shims. Docker's shims have another namespace.
killall_pods() {
    for process in $(pgrep --full '^[^ ]*containerd-shim[^ ]* -namespace k8s[.]io ' | with_descendants); do
        kill -KILL "$process" 2>/dev/null
    done
    for namespace in /run/netns/cni-*; do
        [ ! -e "$namespace" ] || ip netns delete "${namespace##*/}"
    done
    remove_interfaces cni0 flannel.1 flannel-v6.1 flannel-wg flannel-wg-v6 kube-bridge kube-dummy-if \
        kube-ipvs0 nodelocaldns vxlan.calico
    remove_rules 'KUBE-|CNI-|FLANNEL-|cali[-:]|kube-router|kube-bridge'
}

# k3s-killall.sh does not know Cilium, and the host can lose its network unless Cilium's interfaces
# and firewall rules are removed first.
remove_interfaces cilium_host cilium_net cilium_vxlan cilium_geneve cilium_wg0
# Match Cilium's chains only: the host's own rules may name its interfaces.
remove_rules CILIUM_

echo "this machine is leaving its cluster: stopping its containers"
if [ $# = 0 ]; then
    killall_pods
else
    "$1" >/dev/null 2>&1 </dev/null
fi

# Unmounts everything below $1, so that the files in mounted volumes are not deleted.
unmount_below() {
    while read -r _ _ _ _ target _; do
        target=$(printf '%b' "$target")
        case $target in
        "$1"/*) printf '%s\n' "$target" ;;
        esac
    done </proc/self/mountinfo | sort --reverse | while IFS= read -r target; do
        echo "unmounting $target"
        umount --lazy "$target" || return 1
    done
}

for directory in $directories "$data"; do
    [ -e "$directory" ] || continue
    # The directory may be a mount point or a symlink to one. In that case it is only emptied.
    place=$(readlink -f "$directory")
    if unmount_below "$place" && find "$place" -mindepth 1 -maxdepth 1 -exec rm -rf {} +; then
        rmdir "$directory" 2>/dev/null
        echo "removed $directory"
    else
        echo "could not remove all of $directory; delete the rest before the machine joins another cluster" >&2
    fi
done
exit 0
