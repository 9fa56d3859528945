# k3s on one node of the cluster that cluster.nix describes: unit and configuration file.
{
  k3s,
  token,
  cluster,
  role,
  node,
}:
let
  # The control plane whose cluster this machine joins when it starts with an empty disk, or the machine
  # itself, where it is to found the cluster. Once k3s has data, it does not look at that any more.
  join = cluster.join or (builtins.head cluster.controlPlane);
  founds = role == "server" && join.name == node.name;
  inBrackets = host: if builtins.match ".*:.*" host == null then host else "[${host}]";
  # A machine that has only a host name has it in `ip`, too, and k3s takes no names here.
  hasAddress = builtins.match "[0-9.]+|.*:.*" node.ip != null;
  nodeIp = if hasAddress then " --node-ip=${node.ip}" else "";
  flags = import ./k3s-flags.nix { inherit role node; };
  addresses = map (server: server.ip) cluster.controlPlane ++ (if cluster ? vip then [ cluster.vip ] else [ ]);
in
{
  # As nixpkgs has it: nixos/modules/services/cluster/rancher/default.nix.
  units."k3s.service" = {
    wantedBy = [ "multi-user.target" ];
    text = ''
      [Unit]
      Description=k3s service
      After=network-online.target
      Wants=network-online.target

      [Service]
      Environment=PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
      # Only the simulated k3s reads this. A real kubelet renews its Lease every 10 seconds.
      Environment=NICO_LEASE_RENEW_SECONDS=2
      Type=${if role == "server" then "notify" else "exec"}
      KillMode=process
      Delegate=yes
      Restart=always
      RestartSec=5s
      LimitNOFILE=1048576
      TimeoutStartSec=0
      ExecStart=${k3s}/bin/k3s ${role} --token-file ${token} --node-name=${node.name}${nodeIp} ${toString flags}
    '';
  };

  # Not in the unit: who else is in the cluster changes, and is no reason to restart k3s.
  etc."rancher/k3s/config.yaml" = ''
    ${if founds then "cluster-init: true" else "server: https://${inBrackets join.ip}:6443"}
  ''
  + (
    if role == "server" then
      "tls-san:\n" + builtins.concatStringsSep "" (map (address: "- ${address}\n") addresses)
    else
      ""
  );
}
