# What must hold for RKE2, k0s and kubeadm, and for the virtual IP with every distribution.
# `outputs` has the flake's outputs by "<distribution>-<cluster>", and by "<cluster>" for k3s.
outputs:
let
  inherit (builtins) all attrNames elem filter fromJSON;
  has = part: text: builtins.replaceStrings [ part ] [ "" ] text != text;

  # `k0s "new" "w-01"` is the configuration of that machine.
  configOf =
    distribution: cluster: machine:
    outputs.${if distribution == "k3s" then cluster else "${distribution}-${cluster}"}.${machine}.config;
  rke2 = configOf "rke2";
  k0s = configOf "k0s";
  kubeadm = configOf "kubeadm";

  file = config: name: config.environment.etc.${name}.text;
  command = config: name: config.systemd.services.${name}.serviceConfig.ExecStart;
  isOpen = config: port: elem port config.networking.firewall.allowedTCPPorts;
  hooks =
    config:
    map baseNameOf (filter (has "nico/kubernetes/") (attrNames config.environment.etc));

  # The flake's services, in a form that differs if an activation would restart one.
  services =
    config:
    builtins.mapAttrs (name: _: config.systemd.units."${name}.service".text) (
      builtins.intersectAttrs (import ./services.nix) config.systemd.services
    );
  # kubeadm's units do run again, and restart only what has changed in these files.
  running =
    config:
    removeAttrs (services config) [
      "kubeadm"
      "kubeadm-join"
    ]
    // builtins.mapAttrs (_: file: file.text) (
      builtins.intersectAttrs {
        "kubeadm/cluster.json" = null;
        "kubeadm/init.json" = null;
      } config.environment.etc
    );

  forEach =
    distribution:
    let
      config = configOf distribution;
      holder = config "virtual-ip" "cp-01";
      reset = config "virtual-ip" "minimal-cp-01";
      holds = config: config.systemd.services ? virtual-ip;
    in
    {
      "${distribution}: a change of members restarts nothing" =
        all (name: running (config "virtual-ip" name) == running (config "changed" name))
          [
            "cp-01"
            "cp-02"
            "w-01"
          ];
      "${distribution}: only control plane nodes hold a virtual IP, and never a load balancer's address" =
        holder.systemd.services.virtual-ip.environment.VIRTUAL_IP == "10.0.0.10"
        && !holds (config "virtual-ip" "w-01")
        && !holds (config "endpoint" "cp-01");
      "${distribution}: a machine that leaves deletes the data, and runs nothing of the cluster" =
        has "DISTRIBUTION=${distribution} " reset.system.activationScripts.leaveCluster.text
        && services reset == { }
        && hooks reset == [ ];
    };

  rke2Joins = config: fromJSON (file config "rancher/rke2/config.yaml");
  k0sSpec = config: (fromJSON (file config "k0s/k0s.yaml")).spec;
  flannel = config: fromJSON (file config "kube-flannel/net-conf.json");
in
forEach "k3s"
// forEach "rke2"
// forEach "k0s"
// forEach "kubeadm"
// {
  "VRRP passes both kinds of firewall" =
    has "-p 112" (configOf "k3s" "changed" "cp-01").networking.firewall.extraCommands
    && has "l4proto 112" (configOf "k3s" "changed" "cp-03").networking.firewall.extraInputRules;
  "the check of the virtual IP has a certificate where the API server requires one" =
    let
      environment = config: (config "virtual-ip" "cp-01").systemd.services.virtual-ip.environment;
    in
    has "/k3s/" (environment (configOf "k3s")).API_KEY
    && has "/rke2/" (environment rke2).API_KEY
    && has "/k0s/" (environment k0s).API_KEY
    && !(environment kubeadm ? API_KEY);

  "the holder hands the virtual IP over before its API server stops" =
    let
      handsOver = config: name: has "reload virtual-ip" (config "virtual-ip" "cp-01").systemd.services.${name}.preStop;
    in
    handsOver (configOf "k3s") "k3s" && handsOver rke2 "rke2-server" && handsOver k0s "k0scontroller";
  "k3s: the traffic of Pods uses the Machine's address, and leaves an IPv6 cluster with it" =
    has "show to 10.0.0.21 " (configOf "k3s" "virtual-ip" "w-01").systemd.services.k3s.preStart
    && elem "--flannel-ipv6-masq" (configOf "k3s" "virtual-ipv6" "cp-01").services.k3s.extraFlags
    && !elem "--flannel-ipv6-masq" (configOf "k3s" "virtual-ip" "cp-01").services.k3s.extraFlags;
  "kubeadm: containerd does not depend on ZFS" =
    (kubeadm "virtual-ip" "w-01").virtualisation.containerd.settings.plugins."io.containerd.grpc.v1.cri".containerd.snapshotter
    == "overlayfs";

  "rke2: only a node whose service answers holds the virtual IP" =
    (rke2 "virtual-ip" "cp-01").systemd.services.virtual-ip.environment.SUPERVISOR_PORT == "9345";
  "rke2: nodes join at port 9345, whatever the port of the API is" =
    rke2Joins (rke2 "virtual-ip" "cp-01") == { }
    && rke2Joins (rke2 "changed" "cp-01") == { server = "https://10.0.0.10:9345"; }
    && rke2Joins (rke2 "endpoint" "w-01") == { server = "https://[fd00::10]:9345"; }
    && rke2Joins (rke2 "names" "w.01") == { server = "https://cp-01.lan:9345"; }
    && isOpen (rke2 "virtual-ip" "cp-01") 9345;
  "rke2: only servers get the names of the API" =
    elem "--tls-san=10.0.0.10" (rke2 "virtual-ip" "cp-01").services.rke2.extraFlags
    && (rke2 "virtual-ip" "w-01").services.rke2.extraFlags == [ ];
  "rke2: a node IP is an address or absent" =
    (rke2 "virtual-ip" "w-01").services.rke2.nodeIP == "10.0.0.21"
    && (rke2 "names" "cp-01").services.rke2.nodeIP == null;

  "k0s: only the init node starts without a token" =
    file (k0s "virtual-ip" "cp-01") "k0s/first-command" == "init"
    && file (k0s "virtual-ip" "w-01") "k0s/first-command" == "join"
    && file (k0s "changed" "cp-01") "k0s/first-command" == "join";
  "k0s: a controller says that it has no Node" =
    hooks (k0s "virtual-ip" "cp-02") == [
      "join"
      "needs-join"
      "no-node"
    ]
    && !has "--enable-worker" (command (k0s "virtual-ip" "cp-02") "k0scontroller")
    && !elem "no-node" (hooks (k0s "virtual-ip" "w-01"));
  "k0s: a controller that runs Pods has a Node and a kubelet's ports" =
    !elem "no-node" (hooks (k0s "pods" "cp-01"))
    && has "--enable-worker" (command (k0s "pods" "cp-01") "k0scontroller")
    && isOpen (k0s "pods" "cp-01") 10250;
  "k0s: a worker has the name of its Machine, and no controller flags" =
    has "--hostname-override=w.01" (command (k0s "names" "w.01") "k0sworker")
    && !has "--config" (command (k0s "names" "w.01") "k0sworker");
  "k0s: the endpoint is in the certificate, and workers balance by themselves" =
    let
      spec = k0sSpec (k0s "virtual-ip" "cp-01");
    in
    elem "10.0.0.10" spec.api.sans
    && !(spec.api ? externalAddress)
    && spec.network.nodeLocalLoadBalancing.enabled;
  "k0s: the API and etcd have an address or none, never a host name" =
    (k0sSpec (k0s "virtual-ip" "cp-02")).storage.etcd.peerAddress == "10.0.0.12"
    && !((k0sSpec (k0s "names" "cp-01")).api ? address);
  "k0s: IPv6 alone has its ranges and its feature gate" =
    has ":" (k0sSpec (k0s "virtual-ipv6" "cp-01")).network.serviceCIDR
    && has "IPv6SingleStack=true" (command (k0s "virtual-ipv6" "cp-01") "k0scontroller");

  "kubeadm: NICO can pass credentials to every node" =
    all (name: elem name (hooks (kubeadm "virtual-ip" "w-01")))
      [
        "join"
        "needs-join"
      ];
  "kubeadm: an activation neither joins nor restarts the kubelet before the upgrade" =
    let
      inherit (kubeadm "virtual-ip" "w-01") systemd;
    in
    systemd.services.kubeadm-join.wantedBy == [ ] && !systemd.services.kubelet.restartIfChanged;
  "kubeadm: Flannel uses the Pod range of the cluster" =
    let
      inRange = config: range: has range (file config "kubeadm/cluster.json");
      ipv4 = kubeadm "virtual-ip" "cp-01";
      ipv6 = kubeadm "virtual-ipv6" "cp-01";
    in
    inRange ipv4 (flannel ipv4).Network
    && inRange ipv6 (flannel ipv6).IPv6Network
    && !(flannel ipv6).EnableIPv4;
  "kubeadm: only control plane nodes open the ports of etcd and the API" =
    isOpen (kubeadm "virtual-ip" "cp-02") 2380 && !isOpen (kubeadm "virtual-ip" "w-01") 6443;
}
