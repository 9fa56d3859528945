#!/bin/sh
# Brings this node to the state that its system describes: initializes the cluster or joins it,
# upgrades, and applies changed settings. A rollback runs the previous system's script.
#
# usage: node.sh [join]
#
# Environment: ROLE (control-plane or worker), VERSION (such as 1.34.3), NODE_NAME.
#
# Nothing here runs `kubeadm reset`. After a late failure the node is already a member of etcd, and
# deleting its data could cost the cluster its quorum. A failed command is resumed instead.
set -eu

etc=/etc/kubeadm
# What has been applied. `kubeadm reset` removes this directory.
state=/var/lib/kubelet/kubeadm
run=/run/kubeadm
manifests=/etc/kubernetes/manifests
configuration=$run/configuration.yaml
endpoint=$(sed 's/.*"controlPlaneEndpoint":"\([^"]*\)".*/\1/' $etc/cluster.json)
# For kubectl's cache.
export HOME=$run

is_control_plane() { [ "$ROLE" = control-plane ]; }
is_older() { [ "$1" != "$2" ] && printf '%s\n' "$1" "$2" | sort --version-sort --check=quiet; }
fail() {
    echo "$*" >&2
    exit 1
}
admin() { kubectl --kubeconfig /etc/kubernetes/admin.conf "$@"; }

# The version of this node's static Pods, or VERSION if it has none.
running_version() {
    sed -n 's/.* image: .*:v\([0-9.]*\).*/\1/p' $manifests/kube-apiserver.yaml \
        2>/dev/null || echo "$VERSION"
}

# The inputs of the parts that are configured separately.
kubelet_inputs() { cat $etc/init.json $etc/patches/kubelet* /etc/systemd/system/kubelet.service; }
control_plane_inputs() {
    cat $etc/init.json $etc/cluster.json
    for patch in "$etc"/patches/*; do
        case ${patch##*/} in kubelet*) ;; *) cat "$patch" ;; esac
    done
}
etcd_inputs() { cat $etc/etcd.json $etc/patches/etcd* 2>/dev/null || true; }
dns_inputs() { cat $etc/dns.json; }
proxy_inputs() { cat $etc/proxy.json; }
record() { "$1_inputs" >"$state/$1"; }
has_changed() { [ "$("$1_inputs")" != "$(cat "$state/$1" 2>/dev/null)" ]; }

write_configuration() {
    for document in init cluster proxy; do
        echo ---
        sed "s/@VERSION@/v$1/" $etc/$document.json
    done >$configuration
    kubeadm config validate --config $configuration >/dev/null
}

# After a restore, the Node exists with the labels and taints that its users gave it.
is_marked() {
    marked=$(admin get nodes --output name --field-selector "metadata.name=$NODE_NAME" \
        --selector node-role.kubernetes.io/control-plane) || exit
    [ -n "$marked" ]
}

# Runs `kubeadm init` or `kubeadm join`. The preflight checks protect data that was here before, so
# they run only until they have passed once; later they would reject kubeadm's own files.
run_or_resume() {
    if [ ! -e $state/unfinished ]; then
        kubeadm "$1" phase preflight --config $configuration
        echo "$1" >$state/unfinished
        sync $state/unfinished
    fi
    skip=preflight
    if [ "$1" = join ] && [ -e /etc/kubernetes/kubelet.conf ]; then
        # This phase refuses to run once the Node is Ready.
        skip=$skip,kubelet-start
    else
        record kubelet
    fi
    if [ "$1" = join ] && is_control_plane; then
        kubeadm join phase control-plane-prepare all --config $configuration
        ! is_marked || skip=$skip,control-plane-join/mark-control-plane
    elif [ "$command" = restore ]; then
        skip=$skip,upload-config,mark-control-plane,bootstrap-token,addon
    fi
    # The last phase of `init` would print a token.
    [ "$1" = join ] || skip=$skip,show-join-command
    kubeadm "$@" --config $configuration --skip-phases $skip
}

# An installed system may get another lease than its installer, and the certificates would keep the wrong address.
wait_for_address() {
    address=$(sed -n 's/.*"advertiseAddress":"\([^"]*\)".*/\1/p' $etc/init.json)
    attempts=20
    until [ -z "$address" ] || [ -n "$(ip -oneline address show to "$address")" ]; do
        [ $((attempts -= 1)) -gt 0 ] || fail "this host does not have the address $address of its Machine"
        sleep 1
    done
}

init() {
    [ "$(cat $etc/first-command)" = init ] || [ "$command" = restore ] ||
        fail "this node began to initialize a cluster and is now told to join one;" \
            "if it has no data that you need, run 'kubeadm reset' on it"
    wait_for_address
    write_configuration "$VERSION"
    # kubeadm rejects these files of an earlier attempt if the settings have changed since.
    [ ! -e $state/unfinished ] || rm -f /etc/kubernetes/*.conf /etc/kubernetes/pki/apiserver.*
    run_or_resume init --skip-token-print
    [ "$command" != restore ] || adapt_restored_objects
    record control_plane
}

# A virtual IP or a load balancer reaches the API server only some seconds after it is ready.
wait_for_endpoint() {
    deadline=$(($(date +%s) + 60))
    until answer=$(admin --request-timeout 5s get --raw /readyz 2>&1); do
        [ "$(date +%s)" -lt $deadline ] || fail "the API server is not ready at $endpoint: $answer"
        sleep 1
    done
}

# The restored objects stay as they are, unless this machine, the version or the endpoint is new.
adapt_restored_objects() {
    wait_for_endpoint
    if ! is_marked; then
        kubeadm init phase upload-config kubelet --config $configuration
        kubeadm init phase mark-control-plane --config $configuration
    fi
    stored=$(admin --namespace kube-system get configmap kubeadm-config --output 'jsonpath={.data.*}')
    same=$(echo "$stored" | tr -d "'" | grep -cxF -e "kubernetesVersion: v$VERSION" -e "controlPlaneEndpoint: $endpoint") || true
    [ "$same" = 2 ] ||
        kubeadm init --config $configuration --skip-token-print --skip-phases preflight,mark-control-plane,show-join-command
}

join() {
    # Turns each line NAME=VALUE into a command of sed, so that no secret is an argument of a process.
    sed -n 's/^\([a-z-]*\)=\([a-z0-9.:]*\)$/s,@\1@,\2,/p' $run/credentials |
        sed -f - $etc/join.json >$configuration
    if missing=$(grep -oE '@(token|ca-cert-hash|certificate-key)@' $configuration); then
        fail "the join credentials have no valid $(echo "$missing" | tr -d @ | paste -s -d ,)"
    fi
    run_or_resume join
}

# Moves the virtual IP to another node before this one's API server goes down.
hand_over() { ! systemctl --quiet is-active virtual-ip || systemctl reload virtual-ip || true; }

# The kubelet reads every file in the directory, and may prefer a copy to the manifest that kubeadm writes.
refuse_copies_of_manifests() {
    for name in etcd kube-apiserver kube-controller-manager kube-scheduler; do
        if copy=$(grep -lsx "  name: $name" $manifests/* | grep -vxF $manifests/$name.yaml); then
            fail "$copy is a second manifest of $name, and may replace the real one; move it out of $manifests"
        fi
    done
}

# These settings belong to the whole cluster, so a bad one could not be stopped at the first node.
refuse_change() {
    [ ! -e "$state/$1" ] || ! has_changed "$1" ||
        fail "kubeadm cannot change the setting '$1' of a running cluster; set it back, and edit $2 in kube-system instead"
    record "$1"
}

# NICO updates one control plane at a time, and the first one upgrades the cluster.
upgrade() {
    # After a reboot into the new system, the new kubelet starts with the old flags. Kubernetes 1.35
    # rejects this one, which has long had no effect. The API may then need a moment.
    sed -i 's/ *--pod-infra-container-image=[^ "]*//' /var/lib/kubelet/kubeadm-flags.env
    attempts=60
    until cluster=$(kubectl --kubeconfig /etc/kubernetes/kubelet.conf --request-timeout 5s \
        --namespace kube-system get configmap kubeadm-config --output 'jsonpath={.data.*}'); do
        [ $((attempts -= 1)) -gt 0 ] || exit 1
        sleep 2
    done
    cluster=$(echo "$cluster" | sed -n 's/^kubernetesVersion: v//p')
    rm -f $state/kubelet $state/dns
    hand_over
    if is_control_plane && is_older "$cluster" "$VERSION"; then
        admin wait nodes --selector node-role.kubernetes.io/control-plane --for condition=Ready --timeout 2m
        kubeadm upgrade apply "v$VERSION" --yes --config $etc/upgrade.json
    else
        kubeadm upgrade node --config $etc/upgrade.json
    fi
    echo "$VERSION" >$state/version
}

kubelet_reaches_api() {
    kubectl --kubeconfig /etc/kubernetes/kubelet.conf --request-timeout 3s get --raw /readyz >/dev/null 2>&1
}

# A kubelet whose API server was down backs off for up to two minutes, and starts no Pod in that time.
reconnect_kubelet() {
    deadline=$(($(date +%s) + 45))
    until kubelet_reaches_api; do
        [ "$(date +%s)" -lt $deadline ] || return 0
        sleep 1
    done
    systemctl restart kubelet
}

# The kubelet restarts the Pods whose manifests have changed; NICO finds out whether they work.
configure_control_plane() {
    was_down=
    kubelet_reaches_api || was_down=yes
    hand_over
    rm -f /etc/kubernetes/pki/apiserver.crt /etc/kubernetes/pki/apiserver.key
    kubeadm init phase certs apiserver --config $configuration
    kubeadm init phase control-plane all --config $configuration
    # Joins and upgrades read the settings from the cluster.
    kubeadm init phase upload-config kubeadm --config $configuration
    [ -z "$was_down" ] || reconnect_kubelet
}

# kubeadm writes the manifest of a new cluster, with its own version of etcd. The member keeps its
# peers, and its image unless the settings name one.
configure_etcd() {
    manifest=$manifests/etcd.yaml
    [ -e $manifest ] || return 0
    rm -rf $run/etcd
    mkdir $run/etcd
    KUBEADM_INIT_DRYRUN_DIR=$run/etcd kubeadm init phase etcd local --dry-run --config $configuration >/dev/null
    new=$(find $run/etcd -name etcd.yaml)
    grep -e '- --initial-cluster' $manifest >$run/etcd/peers
    sed -i -e "/- --initial-advertise-peer-urls=/r $run/etcd/peers" -e '/- --initial-cluster/d' "$new"
    grep -q '"image\(Tag\|Repository\)"' $etc/etcd.json ||
        sed -i "s|^    image: .*|$(grep -m 1 '^    image: ' $manifest)|" "$new"
    [ "$(sort "$new")" != "$(sort $manifest)" ] || return 0
    hand_over
    # The kubelet ignores a name that starts with a dot.
    install -m 600 "$new" $manifests/.etcd.yaml
    mv $manifests/.etcd.yaml $manifest
}

configure_kubelet() { kubeadm init phase kubelet-start --config $configuration; }

configure() {
    has_changed "$1" || return 0
    write_configuration "$(running_version)"
    # If this fails halfway, the rollback has to configure this part again.
    rm -f "$state/$1"
    "configure_$1"
    record "$1"
}

mkdir -p $state $manifests
[ -d $run ] || mkdir -m 700 $run
exec 9>$run/lock
flock 9
secrets="$configuration ${1:+$run/credentials}"
trap 'rm -f $secrets' EXIT

if [ -e $state/unfinished ] || [ ! -e /etc/kubernetes/kubelet.conf ]; then
    command=$(cat $state/unfinished 2>/dev/null || cat $etc/first-command)
    # In a restore, `kubeadm init` keeps the CAs and the etcd data that it finds.
    if [ "$command" = init ] || [ "$command" = restore ]; then
        init
    elif [ "${1-}" = join ]; then
        join
    else
        echo "waiting for NICO to provide join credentials"
        exit
    fi
fi

# The endpoint is in kubeconfigs all over the cluster, which nothing rewrites.
[ -s $state/endpoint ] || echo "$endpoint" >$state/endpoint
[ "$(cat $state/endpoint)" = "$endpoint" ] ||
    fail "kubeadm cannot change the endpoint of a cluster to $endpoint; set it back to $(cat $state/endpoint)"

# A control plane joins with the cluster's version, which may be older than its own.
[ -s $state/version ] || running_version >$state/version
applied=$(cat $state/version)
if is_control_plane; then
    refuse_change proxy "the ConfigMap kube-proxy"
    if has_changed control_plane || is_older "$applied" "$VERSION"; then refuse_copies_of_manifests; fi
fi
if is_older "$applied" "$VERSION"; then
    upgrade
elif [ "$applied" != "$VERSION" ] && is_control_plane; then
    echo "kubeadm cannot downgrade: the control plane stays at $applied, and only the kubelet returns to $VERSION"
fi
if is_control_plane; then
    is_older "$VERSION" "$applied" || refuse_change dns "the Deployment coredns"
    configure etcd
    configure control_plane
fi
configure kubelet
rm -f $state/unfinished
