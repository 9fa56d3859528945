# The addresses that a node needs, derived from cluster.nix. This is a function, not a module.
{ cluster, node }:
rec {
  # The control plane node that a new machine joins. On the init node, this is the node itself.
  join = cluster.join or (builtins.head cluster.controlPlane);
  isInitNode = node.role == "server" && node.name == join.name;

  # Matches link-local addresses, with or without a zone (`fe80::1%eth0`).
  isLinkLocal = ip: builtins.match "169[.]254[.].*|[Ff][Ee][89AaBb][0-9A-Fa-f]:.*" ip != null;
  isIPv6 = ip: builtins.match ".*:.*" ip != null;

  # Certificates and Kubernetes take an address without its zone, and systemd would expand the `%`.
  withoutZone = name: builtins.head (builtins.split "%" name);

  # Where a new machine joins. `cluster.vip` is the cluster's `controlPlaneEndpoint`: either the
  # address that virtual-ip.nix holds, or your load balancer.
  address = cluster.vip or (if isLinkLocal join.ip then join.hostname else withoutZone join.ip);
  port = if cluster ? vip then cluster.vipPort or 6443 else 6443;
  host = if isIPv6 address then "[${address}]" else address;

  # If a Machine has only a host name, `ip` contains that name. Kubernetes accepts neither a name nor
  # a link-local address as the node IP. Without one, it uses the interface with the default route.
  hasAddress = builtins.match "[0-9.]+|.*:.*" node.ip != null && !isLinkLocal node.ip;
  nodeIP = if hasAddress then withoutZone node.ip else null;
  usesIPv6 = hasAddress && isIPv6 node.ip;

  # The names and addresses that clients use to reach this node's API server.
  serverNames = map withoutZone (
    [ node.ip ]
    ++ (if node.hostname != node.ip then [ node.hostname ] else [ ])
    ++ (if cluster ? vip then [ cluster.vip ] else [ ])
  );
}
