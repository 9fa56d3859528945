# k3s on one node of the cluster that cluster.nix describes.
{
  lib,
  cluster,
  node,
  ...
}:
let
  # The control plane node that a new machine joins. On the init node, this is the node itself.
  join = cluster.join or (builtins.head cluster.controlPlane);
  isInitNode = node.role == "server" && node.name == join.name;

  # Matches link-local addresses, with or without a zone (`fe80::1%eth0`).
  isLinkLocal = ip: builtins.match "169[.]254[.].*|[Ff][Ee][89AaBb][0-9A-Fa-f]:.*" ip != null;

  # `cluster.vip` is the cluster's `controlPlaneEndpoint`. Neither NICO nor this flake provides that
  # address: run a load balancer, keepalived or kube-vip for it, or no other node can join.
  address = cluster.vip or (if isLinkLocal join.ip then join.hostname else withoutZone join.ip);
  port = if cluster ? vip then cluster.vipPort or 6443 else 6443;
  host = if lib.hasInfix ":" address then "[${address}]" else address;

  # If a Machine has only a host name, `ip` contains that name. k3s accepts neither a name nor a
  # link-local address as the node IP. Without one, it uses the interface with the default route.
  hasAddress = builtins.match "[0-9.]+|.*:.*" node.ip != null && !isLinkLocal node.ip;

  # Certificates and k3s take an address without its zone, and systemd would expand the `%`.
  withoutZone = name: builtins.head (lib.splitString "%" name);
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
