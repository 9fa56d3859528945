# shellcheck shell=bash
# The commands that the owner types on the workstation. DISTRIBUTION is `k3s` or `kubeadm`.
server() { kubectl --kubeconfig "$NICO_DATA/admin.kubeconfig" "$@"; }

# A command is repeated while the server is down, or refuses it. Exit code 3 means that it has done what it could.
insist() { until "$@" || [ $? = 3 ]; do sleep 5; done; }

create() {
    nico machines add 10.0.0.{11,12,13,21,22,23}
    nico machines accept --all
    nico init clusters --repository git@git.example:clusters.git --deploy-key --distribution "$DISTRIBUTION" \
        --control-plane=cp-0{1,2,3} --virtual-ip 10.0.0.10
    server create secret generic phone --from-literal address=http://127.0.0.1:81/cgi-bin/phone --from-literal token=signing-key
    server patch gitsync main --type merge --patch '{"spec": {"interval": "5s"}}'

    cd clusters || return
    cat >>manifests/cluster.yaml <<END
    minHealthyTime: 10s
    nodeReadyTimeout: 2m
    drain: {timeout: 90s}
  exemptFromSupportCheck: [Kubernetes]
  remediation: {unhealthyTimeout: 45s, stepTimeout: 90s}
  notifications: [{name: phone, type: generic-hmac, secretRef: {name: phone}}]
END
    awk '1; /^  name: / { url = "http://127.0.0.1:81/cgi-bin/plug/" $2 "/relay/0" } /^spec:/ {
        print "  power:\n    shutdownTimeout: 20s\n    http:\n      stateField: ison"
        print "      stateURL: " url "\n      onURL: " url "?turn=on\n      offURL: " url "?turn=off"
    }' manifests/machines.yaml >../machines.yaml
    mv ../machines.yaml manifests/
    [ "$DISTRIBUTION" != k3s ] || sed -i 's/extraFlags =/&\n/' modules/k3s.nix
    cd .. && push Membership 0
}

# Replaces the line of a module that has this TAG, or adds it after the line that matches ANCHOR.
# usage: edit MODULE ANCHOR TAG TEXT
edit() { sed -i -e "/# owner: $3\$/d" -e "/$2/a $4 # owner: $3" "modules/$1.nix"; }
option() { edit base system.stateVersion "$@"; }

# usage: flag COMPONENT TAG NAME VALUE
flag() {
    case $DISTRIBUTION-$1 in
    kubeadm-kubelet) edit kubeadm KUBELET_KUBEADM_ARGS "$2" "\"--$3=$4\"" ;;
    kubeadm-*) edit kubeadm kubelet.failSwapOn "$2" "cluster.apiServer.extraArgs.$3 = \"$4\";" ;;
    k3s-kubelet) edit k3s 'extraFlags =' "$2" "[ \"--kubelet-arg=$3=$4\" ] ++" ;;
    k3s-*) edit k3s 'extraFlags =' "$2" "lib.optional (node.role == \"server\") \"--$1-arg=$3=$4\" ++" ;;
    esac
}

# Pushes a change, and prints the commit. NUMBER makes it unique.
# usage: push CHANGE NUMBER
push() {
    cd clusters || return
    case $1 in
    Application) mkdir -p apps && echo "version: $2" >apps/web.yaml ;;
    Harmless) option motd "environment.etc.motd.text = \"$2\";" ;;
    Disruptive) flag kubelet pods max-open-files $((10000 + $2)) ;;
    BadKubelet) flag kubelet 'bad kubelet' max-podz "$2" ;;
    BadApiServer) flag kube-apiserver 'bad server' audit-log-maxagee "$2" ;;
    LockOut) option 'bad firewall' 'system.activationScripts.firewall.text = "iptables -I INPUT -p tcp --dport 22 -j DROP";' ;;
    Revert) sed -i '/# owner: bad/d' modules/*.nix ;;
    Membership)
        if grep -q w-03 manifests/cluster.yaml; then script=/w-03/d; else script='/- w-02$/{p; s/2/3/}'; fi
        sed -i "$script" manifests/cluster.yaml
        ;;
    esac
    [[ $1 != Bad* && $1 != LockOut ]] || option 'bad marker' "environment.etc.mistake.text = \"$1 $2\";"
    [[ $1/$DISTRIBUTION != Bad*/k3s ]] || option 'bad crash' 'environment.etc.crashes.text = "k3s";'
    git add --all
    git commit --quiet --allow-empty --message "$1"
    git push --quiet
    git rev-parse HEAD
}

stop() {
    insist nico stop home --yes --deadline 90s
    sleep "$1"
    insist nico start home
}

# The nodes of kubeadm share no token. A restart renews their certificates instead.
rotate() { if [ "$DISTRIBUTION" = k3s ]; then insist nico rotate-token home --yes; else insist nico restart home --yes; fi; }
