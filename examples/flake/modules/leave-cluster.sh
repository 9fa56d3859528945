# shellcheck shell=sh
# Removes everything that k3s left on this machine, so that it can join another cluster. The
# argument is the path of k3s-killall.sh, which stops containers and removes mounts, interfaces and
# firewall rules.
#
# Anything that cannot be removed is reported, but the script still succeeds. A failed activation
# would be rolled back, and the previous system would start k3s with half of its data.
set -u

# Run only on a switch to this system, which has already stopped k3s. Activation scripts also run at
# boot, when someone may have selected an old boot entry on a machine that is in a cluster.
case ${NIXOS_ACTION-} in
switch | test) ;;
*) exit 0 ;;
esac

# This directory is emptied last, so that an interrupted run is repeated at the next switch.
data=/var/lib/rancher
[ -n "$(ls -A "$data" 2>/dev/null)" ] || exit 0

# k3s-killall.sh does not know Cilium, and the host can lose its network unless Cilium's interfaces
# and firewall rules are removed first.
for link in cilium_host cilium_net cilium_vxlan cilium_geneve cilium_wg0; do
    if ip link delete "$link" 2>/dev/null; then
        echo "removed the interface $link"
    fi
done
for tool in iptables ip6tables; do
    rules=$("$tool-save" 2>/dev/null) || continue
    # Match Cilium's chains only: the host's own rules may name its interfaces.
    case $rules in
    *CILIUM_*)
        printf '%s\n' "$rules" | grep -v CILIUM_ | "$tool-restore" ||
            echo "cannot remove Cilium's $tool rules; reboot the machine to remove them" >&2
        ;;
    esac
done

echo "this machine is leaving its cluster: stopping its containers"
"$1" >/dev/null 2>&1 </dev/null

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

for directory in /run/k3s /run/flannel /var/lib/cni /var/lib/kubelet /etc/rancher "$data"; do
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
