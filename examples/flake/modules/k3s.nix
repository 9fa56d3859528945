# k3s on one node of the cluster that cluster.nix describes.
{
  lib,
  cluster,
  node,
  ...
}:
let
  inherit (import ./addresses.nix { inherit cluster node; })
    hasAddress
    host
    isInitNode
    port
    withoutZone
    ;
in
{
  services.k3s = {
    enable = true;
    inherit (node) role;
    nodeName = node.name;
    # For dual-stack, set both addresses in the machine's file in hosts/.
    nodeIP = lib.mkIf hasAddress (lib.mkDefault (withoutZone node.ip));
    # The token is in the flake with `secretDelivery: Flake`, and only on the machine with `Host`.
    tokenFile =
      if builtins.pathExists ../join-token then ../join-token else "/var/lib/nio/files/join-token";
    configPath = "/etc/rancher/k3s/config.yaml";
    # The names and addresses that clients use to reach this API server.
    extraFlags = lib.optionals (node.role == "server") (
      map (name: "--tls-san=${withoutZone name}") (
        lib.unique (
          [
            node.ip
            node.hostname
          ]
          ++ lib.optional (cluster ? vip) cluster.vip
        )
      )
    );
  };

  # k3s needs these settings only on its first start. They change with the cluster's members, so
  # passing them as flags in the systemd unit would restart k3s on each change.
  environment.etc."rancher/k3s/config.yaml".text = builtins.toJSON (
    if isInitNode then { cluster-init = true; } else { server = "https://${host}:${toString port}"; }
  );

  networking.firewall = {
    allowedTCPPorts = [
      10250
    ]
    ++ lib.optionals (node.role == "server") [
      2379
      2380
      6443
    ];
    # Flannel's VXLAN.
    allowedUDPPorts = [ 8472 ];
  };
}
