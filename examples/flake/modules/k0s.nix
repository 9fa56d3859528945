# k0s on one node of the cluster that cluster.nix describes. Its Pod network is kube-router.
#
# The init node starts at once. The others wait until NICO passes a join token to k0s/join.sh.
{
  config,
  lib,
  pkgs,
  cluster,
  node,
  ...
}:
let
  # Whether controllers have a Node and run Pods although the cluster has workers. Without workers, they always do.
  controllersRunPods = false;

  inherit (import ./addresses.nix { inherit cluster node; })
    isInitNode
    nodeIP
    serverNames
    usesIPv6
    ;
  k0s = import ./k0s/package.nix pkgs;
  isController = node.role == "server";
  role = if isController then "controller" else "worker";
  hasNode = !isController || controllersRunPods || cluster.workers == [ ];

  # https://docs.k0sproject.io/stable/configuration/
  spec = {
    # The cluster's endpoint is only one of these names. As `externalAddress`, it would rule out
    # node-local load balancing.
    api = {
      sans = serverNames;
    }
    // lib.optionalAttrs (nodeIP != null) { address = nodeIP; };
    storage.type = "etcd";
    storage.etcd = {
      extraArgs.name = node.name;
    }
    // lib.optionalAttrs (nodeIP != null) { peerAddress = nodeIP; };
    network = {
      # Connects each worker to all controllers. A virtual IP leads to only one of them, and the
      # others could not reach the worker through Konnectivity, for example for `kubectl logs`.
      nodeLocalLoadBalancing = {
        enabled = true;
        type = "EnvoyProxy";
      };
    }
    // lib.optionalAttrs usesIPv6 {
      podCIDR = "fd00:42::/108";
      serviceCIDR = "fd00:43::/108";
    };
    telemetry.enabled = false;
  };
  clusterConfig = builtins.toJSON {
    apiVersion = "k0s.k0sproject.io/v1beta1";
    kind = "ClusterConfig";
    metadata.name = "k0s";
    inherit spec;
  };

  kubeletFlags = [
    "--hostname-override=${node.name}"
  ]
  ++ lib.optional (nodeIP != null) "--node-ip=${nodeIP}";
  flags = [
    ''"--kubelet-extra-args=${toString kubeletFlags}"''
  ]
  # NICO replaces this taint with those of the Machine.
  ++ lib.optional (hasNode && cluster ? startupTaint) "--taints=${cluster.startupTaint}:NoSchedule"
  ++ lib.optionals isController (
    [ "--config=/etc/k0s/k0s.yaml" ]
    ++ lib.optional hasNode "--enable-worker --no-taints"
    ++ lib.optional usesIPv6 "--feature-gates=IPv6SingleStack=true"
  );

  executable = source: {
    inherit source;
    mode = "0555";
  };
  user = {
    isSystemUser = true;
    group = "k0s";
  };
in
{
  environment.systemPackages = [ k0s ];

  environment.etc = {
    "k0s/k0s.yaml" = lib.mkIf isController { text = clusterConfig; };
    "k0s/role".text = role;
    # This changes with the cluster's members, so it is not in the unit, where it would restart k0s.
    "k0s/first-command".text = if isInitNode then "init" else "join";
    "k0s/start" = executable ./k0s/start.sh;

    "nico/kubernetes/needs-join" = executable ./k0s/needs-join.sh;
    "nico/kubernetes/join" = executable ./k0s/join.sh;
    "nico/kubernetes/no-node" = lib.mkIf (!hasNode) { text = ""; };
  };

  systemd.services."k0s${role}" = {
    description = "k0s ${role}";
    wantedBy = [ "multi-user.target" ];
    wants = [ "network-online.target" ];
    after = [ "network-online.target" ];
    path = [
      k0s
      pkgs.kmod
      pkgs.procps
      pkgs.util-linux
    ];
    restartTriggers = lib.optional isController clusterConfig;
    serviceConfig = {
      Type = "exec";
      ExecCondition = "/etc/k0s/start --check";
      ExecStart = "/etc/k0s/start ${toString flags}";
      Restart = "always";
      RestartSec = 10;
      # Containers keep running while k0s restarts.
      KillMode = "process";
      Delegate = true;
      LimitNOFILE = 1048576;
      TasksMax = "infinity";
    };
  };

  # Without these users, k0s runs the control plane as root.
  users = lib.mkIf isController {
    groups.k0s = { };
    users = {
      etcd = user;
      konnectivity-server = user;
      kube-apiserver = user;
      kube-scheduler = user;
    };
  };

  # The host routes the traffic of its Pods.
  boot.kernel.sysctl."net.ipv4.conf.all.forwarding" = lib.mkIf hasNode true;

  networking.firewall = lib.mkMerge [
    (lib.mkIf isController {
      allowedTCPPorts = [
        2380
        6443
        8132 # Konnectivity
        9443 # where controllers join
      ];
    })
    (lib.mkIf hasNode {
      allowedTCPPorts = [
        179 # kube-router's BGP
        10250
      ];
      trustedInterfaces = [ "kube-bridge" ];
    })
    # Between subnets, kube-router tunnels with IP in IP, which is protocol 4.
    (lib.mkIf hasNode (
      if config.networking.nftables.enable then
        { extraInputRules = "meta l4proto 4 accept"; }
      else
        { extraCommands = "iptables -A nixos-fw -p 4 -j nixos-fw-accept"; }
    ))
  ];
}
