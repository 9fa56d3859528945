# RKE2 on one node of the cluster that cluster.nix describes. Its Pod network is Canal.
{
  lib,
  cluster,
  node,
  ...
}:
let
  inherit (import ./addresses.nix { inherit cluster node; })
    host
    isInitNode
    nodeIP
    serverNames
    ;
  isServer = node.role == "server";

  # Nodes join at this port, not at the API's. A load balancer must forward both.
  supervisorPort = 9345;
in
{
  services.rke2 = {
    enable = true;
    inherit (node) role;
    nodeName = node.name;
    # For dual-stack, set both addresses in the machine's file in hosts/.
    nodeIP = lib.mkDefault nodeIP;
    tokenFile = "/var/lib/nio/files/join-token";
    # NICO replaces this taint with those of the Machine.
    nodeTaint = lib.optional (cluster ? startupTaint) "${cluster.startupTaint}:NoSchedule";
    configPath = "/etc/rancher/rke2/config.yaml";
    extraFlags = lib.optionals isServer (map (name: "--tls-san=${name}") serverNames);
  };

  # RKE2 needs this setting only on its first start, and creates a cluster without it. It changes
  # with the cluster's members, so passing it as a flag would restart RKE2 on each change.
  environment.etc."rancher/rke2/config.yaml".text = builtins.toJSON (
    if isInitNode then { } else { server = "https://${host}:${toString supervisorPort}"; }
  );

  # The host routes the traffic of its Pods.
  boot.kernel.sysctl."net.ipv4.conf.all.forwarding" = true;

  networking.firewall = {
    allowedTCPPorts = [
      9099 # Canal's health checks
      10250
    ]
    ++ lib.optionals isServer [
      2379
      2380
      6443
      supervisorPort
    ];
    # Canal's VXLAN.
    allowedUDPPorts = [ 8472 ];
  };
}
