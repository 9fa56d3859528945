# k3s on one node of the cluster that cluster.nix describes.
{
  lib,
  pkgs,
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
    usesIPv6
    withoutZone
    ;
  # `nico init` writes this file only for a new flake, because a running cluster has to be prepared.
  encryptsSecrets = builtins.pathExists ../encrypt-secrets.nix && import ../encrypt-secrets.nix;
in
{
  services.k3s = {
    enable = true;
    inherit (node) role;
    nodeName = node.name;
    # For dual-stack, set both addresses in the machine's file in hosts/.
    nodeIP = lib.mkIf hasAddress (lib.mkDefault (withoutZone node.ip));
    tokenFile = "/var/lib/nio/files/join-token";
    # NICO replaces this taint with those of the Machine.
    nodeTaint = lib.optional (cluster ? startupTaint) "${cluster.startupTaint}:NoSchedule";
    configPath = "/etc/rancher/k3s/config.yaml";
    extraFlags = lib.optionals (node.role == "server") (
      # The names and addresses that clients use to reach this API server.
      map (name: "--tls-san=${withoutZone name}") (
        lib.unique (
          [
            node.ip
            node.hostname
          ]
          ++ lib.optional (cluster ? vip) cluster.vip
        )
      )
      # Without it, Pods reach nothing outside the cluster.
      ++ lib.optional usesIPv6 "--flannel-ipv6-masq"
      ++ lib.optional encryptsSecrets "--secrets-encryption"
    );
  };

  # Flannel would send the traffic of Pods through the interface of the default route.
  systemd.services.k3s.preStart = lib.mkIf hasAddress ''
    file=/etc/rancher/k3s/config.yaml.d/00-flannel-interface.yaml
    interface=$(${pkgs.iproute2}/bin/ip -oneline address show to ${withoutZone node.ip} | sed -n '1s/^[0-9]*: \([^ ]*\).*/\1/p')
    rm -f $file
    [ -z "$interface" ] || echo "flannel-iface: $interface" | install -D -m 644 /dev/stdin $file
  '';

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
