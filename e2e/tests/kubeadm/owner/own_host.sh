# shellcheck shell=bash
# The steps of own_host.rs. NODES is 1 or 3.
last_commit() { git -C clusters rev-parse HEAD; }
has_ended() { is 'history[0].commit' "$(last_commit)" && [ -n "$(of_cluster 'history[0].finishedAt')" ]; }
is_ready() { is revision.commit "$(last_commit)" && is blockers '' && nico status home &>/dev/null; }
settle() { await is_ready; }
server_process() { on cp-01 systemctl show --value --property InvocationID nico-server; }

# Pushes a change of the flake, and waits for its RESULT. usage: deploy RESULT CHANGE
deploy() {
    (push "$2" "$RANDOM")
    await has_ended
    of_cluster 'history[0]' && echo
    is 'history[0].result' "$1"
    [ "$1" = Failed ] || settle
}

# Sets an option for cp-01 alone, which no other node can try first. usage: own_option TAG NAME VALUE
own_option() { (cd clusters && option "$1" "$2 = if node.name == \"cp-01\" then $3 else $4;"); }

form() {
    start_server --netboot eth0
    await_server
    mapfile -t addresses < <(seq -f 10.0.0.1%g "$NODES")
    nico machines add "${addresses[@]}"
    # At the end of each shutdown, systemd waits this long for containerd's shims.
    for address in "${addresses[@]}"; do ssh "root@$address" "mkdir -p /etc/systemd; printf '[Manager]\\nDefaultTimeoutStopSec=15\\n' >>/etc/systemd/system.conf"; done
    nico machines accept --all
    nico init clusters --repository git@git.example:clusters.git --deploy-key --distribution "$DISTRIBUTION" --virtual-ip 10.0.0.10
    server patch gitsync main --type merge --patch '{"spec": {"interval": "5s"}}'
    printf '    minHealthyTime: 5s\n    nodeReadyTimeout: 2m\n' >>clusters/manifests/cluster.yaml
    [ "$DISTRIBUTION" != k3s ] || sed -i 's/extraFlags =/&\n/' clusters/modules/k3s.nix
    (push Application 0)
    settle
    nico kubeconfig home
    kubectl create deployment web --image localhost/sandbox/busybox:1 -- sh -c 'trap exit TERM; sleep 1d & wait'
    kubectl rollout status deployment web --timeout 2m
    nico etcd backup home
}

# Kills the move later and later, until it gets through. The wait for the node's update does not count.
move() {
    tenths=2
    until timeout --signal KILL "${tenths}e-1" nico server move "$@" &>output; do
        echo "after ${tenths}00 ms: $(tail -n 1 output)"
        if grep --quiet 'Waiting for the update' output; then tenths=2 && settle; else tenths=$((tenths + 1)); fi
        [ $tenths -lt 300 ]
    done 2>/dev/null
    cat output
}

move_in() {
    move cp-01 --flake clusters --push
    await has_exited
    says 'has moved' nico server
    await says 'NICO runs on cp-01' nico status home
    says 'NICO runs on cp-01' nico plan home
    nico machines invite --cancel
    nico etcd restore home --dry-run
    settle
}

# cp-01 is the last node that gets a commit.
change_unit() {
    before=$(server_process)
    (cd clusters && option unit 'systemd.services = if node.name == "cp-01" then { nico-server.environment.UNUSED = "1"; } else { };')
    deploy Succeeded Harmless
    [ "$(server_process)" != "$before" ]
    [ "$NODES" = 1 ] || [ "$(on cp-01 stat -c %Y /run/current-system)" -gt "$(on cp-03 stat -c %Y /run/current-system)" ]
}

change_kernel() {
    (cd clusters && option kernel 'boot.kernelParams = [ "quiet" ];')
    deploy Succeeded Application
    on cp-01 grep quiet /run/booted-system/kernel
}

# Deploys what a step has broken, expects cp-01 to be rolled back, and reverts.
fails_on_own_host() {
    system=$(on cp-01 readlink /run/current-system)
    deploy Failed Application
    is 'history[0].failure.machine' cp-01
    await says "$system" on cp-01 readlink /run/current-system
    nico status home || true
    (push Revert 0)
    settle
}

bad_flag() {
    case $DISTRIBUTION in
    kubeadm) (cd clusters && edit kubeadm KUBELET_KUBEADM_ARGS 'bad flag' '(if node.name == "cp-01" then "--max-podz=1" else "")') ;;
    k3s) (cd clusters && edit k3s 'extraFlags =' 'bad flag' 'lib.optional (node.name == "cp-01") "--max-podz=1" ++') ;;
    esac
    fails_on_own_host
}

lock_out() {
    own_option 'bad firewall' system.activationScripts '{ firewall.text = "iptables -I INPUT -i eth0 -p tcp --dport 22 -j DROP"; }' '{ }'
    fails_on_own_host
}

# The power fails while another node is updated, if there is one, and again during the activation of cp-01, which that rolls back.
power_cut() {
    (push Disruptive "$RANDOM")
    [ "$NODES" = 1 ] || cut_when has_updated_another
    cut_when on cp-01 test -d /run/nio/activation
    await says 'cp-01 went down during the update' nico status home
    await says "$NODES of $NODES nodes are ready" nico status home
    nico reconcile home
    settle
}

has_updated_another() { is rollout.targetCommit "$(last_commit)" && is rollout.updated 1; }

cut_when() {
    await "$@"
    touch www/plugs/cp-01/switched-off
    sleep 10
    rm www/plugs/cp-01/switched-off
}

maintain() {
    nico machines maintenance cp-01 --drain
    [ "$NODES" = 1 ] || await says SchedulingDisabled kubectl get node cp-01
    nico machines maintenance cp-01 --off
    settle
    kubectl rollout status deployment web
}

stop_and_start() {
    says 'and NICO with it' nico stop home --yes --deadline 90s
    for plug in www/plugs/*; do
        await is_off "${plug##*/}"
        touch "$plug/switched-off"
    done
    sleep 2
    rm www/plugs/*/switched-off
    nico start home
    settle
}

is_off() { ! ping -c 1 -W 1 "10.0.0.1${1#cp-0}" &>/dev/null; }

restore() {
    nico etcd backup home
    await kubectl create configmap later
    nico etcd restore home --yes
    for number in $(seq "$NODES"); do await says :2380 on "cp-0$number" ss -Hltn; done
    settle
    await says NotFound kubectl get configmap later
}

move_out() {
    move --here
    start_server
    settle
    nico etcd restore home --dry-run
    await says inactive on cp-01 systemctl is-active nico-server
}

move_on() {
    move cp-02 --flake clusters --push
    await says 'NICO runs on cp-02' nico status home
    await says inactive on cp-01 systemctl is-active nico-server
    settle
}

processes() { for node in cp-01 cp-03; do on $node "pgrep 'kubelet|etcd|kube-apiserver|k3s-server'"; done; }

lose_node() {
    nico etcd backup home | grep -om 1 'home-[0-9-]*' >backup.txt
    await on cp-03 test -f "/var/lib/nico/copies/default/home/$(cat backup.txt).json"
    processes >processes.txt
    touch www/plugs/cp-02/switched-off
    await is_off cp-02
}

recover() {
    start_server --recover-from 10.0.0.13
    await says '2/3 ready' nico status home
    nico etcd restore home "$(cat backup.txt)" --dry-run
    nico etcd backup home
    processes | diff processes.txt -
}
