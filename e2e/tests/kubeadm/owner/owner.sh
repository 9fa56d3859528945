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
    server create secret generic phone --from-literal address=http://10.0.0.2:81/cgi-bin/phone --from-literal token=signing-key
    server patch gitsync main --type merge --patch '{"spec": {"interval": "5s"}}'

    cd clusters || return
    sed -i 's/waitForWorkloads: 10m/waitForWorkloads: 3m/' manifests/cluster.yaml
    cat >>manifests/cluster.yaml <<END
    minHealthyTime: 10s
    nodeReadyTimeout: 2m
    drain: {timeout: 90s}
  exemptFromSupportCheck: [Kubernetes]
  remediation: {unhealthyTimeout: 45s, stepTimeout: 90s}
  notifications: [{name: phone, type: generic-hmac, secretRef: {name: phone}}]
END
    awk '1; /^  name: / { url = "http://10.0.0.2:81/cgi-bin/plug/" $2 "/relay/0" } /^spec:/ {
        print "  power:\n    shutdownTimeout: 20s\n    http:\n      stateField: ison"
        print "      stateURL: " url "\n      onURL: " url "?turn=on\n      offURL: " url "?turn=off"
    }' manifests/machines.yaml >../machines.yaml
    mv ../machines.yaml manifests/
    [ "$DISTRIBUTION" != k3s ] || sed -i 's/extraFlags =/&\n/' modules/k3s.nix
    cd .. && push Membership 0
}

# Appends each status of the cluster to a file. A watch on a host that has lost its power would hang, so each one has a time limit.
follow_status() {
    while sleep 1; do
        server get kcluster home --watch --request-timeout 15s --output 'jsonpath={.status}{"\n"}' >>statuses || true
    done
}

# The webhook has one replica, which checks all Pods except its own and those of kube-system.
install_workloads() {
    nico kubeconfig home
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=policy -addext subjectAltName=DNS:policy.policy.svc -keyout tls.key -out tls.crt
    kubectl create namespace policy
    kubectl --namespace policy create secret generic policy --from-file=tls.{crt,key} --from-file policy.py
    sed "s|CA_BUNDLE|$(base64 --wrap 0 tls.crt)|" workloads.yaml | kubectl create --filename -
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

revert() { sed -i '/# owner: bad/d' modules/*.nix; }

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
    BadForWorkloads)
        option 'bad for web' 'environment.etc.breaks-web.text = "";'
        flag kubelet 'bad for a drain' event-burst $((1000 + $2))
        ;;
    FailsLate)
        revert
        script="until [ -e /var/lib/late-$2 ]; do sleep 1; done; while sleep 2; do systemctl stop kubelet k3s || true; done"
        option 'bad unit' "systemd.services.late = { wantedBy = [ \"multi-user.target\" ]; script = \"$script\"; };"
        ;;
    Revert) revert ;;
    Membership)
        if grep -q w-03 manifests/cluster.yaml; then script=/w-03/d; else script='/- w-02$/{p; s/2/3/}'; fi
        sed -i "$script" manifests/cluster.yaml
        ;;
    esac
    [[ $1 != Bad* && $1 != LockOut && $1 != FailsLate ]] || option 'bad marker' "environment.etc.mistake.text = \"$1 $2\";"
    [[ $1/$DISTRIBUTION != Bad@(Kubelet|ApiServer)/k3s ]] || option 'bad crash' 'environment.etc.crashes.text = "k3s";'
    git add --all
    git commit --quiet --allow-empty --message "$1"
    git push --quiet
    git rev-parse HEAD
}

# usage: kill_server NODE
kill_server() { ssh -o ConnectTimeout=3 -o ServerAliveInterval=3 "root@10.0.0.1${1#cp-0}" systemctl kill --signal KILL nico-server; }

# The owner switches the server's NODE on by hand, if it has one. usage: start [NODE]
start() {
    [ -z "$1" ] || touch "www/plugs/$1/button"
    insist nico start home
    [ -z "$1" ] || rm -f "www/plugs/$1/button"
}

# usage: stop SECONDS [NODE]
stop() {
    insist nico stop home --yes --deadline 90s
    sleep "$1"
    start "$2"
}

# If the cancellation comes too late, the stop finishes, and the owner starts the cluster. usage: stop_and_cancel SECONDS [NODE]
stop_and_cancel() {
    nico stop home --yes --deadline 90s &
    sleep "$1"
    nico stop home --cancel || true
    wait
    start "$2"
}

# The nodes of kubeadm share no token. A restart renews their certificates instead.
rotate() { if [ "$DISTRIBUTION" = k3s ]; then insist nico rotate-token home --yes; else insist nico restart home --yes; fi; }
