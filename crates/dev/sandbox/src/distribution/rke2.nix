# RKE2 on one node of the cluster that cluster.nix describes: unit and configuration file.
{
  rke2,
  token,
  cluster,
  role,
  node,
}:
let
  addresses = import ./addresses.nix {
    inherit cluster;
    node = node // {
      inherit role;
    };
  };
  flags = [
    "--token-file=${token}"
    "--node-name=${node.name}"
    "--node-ip=${addresses.nodeIP}"
  ]
  ++ (if role == "server" then map (name: "--tls-san=${name}") addresses.serverNames else [ ]);
in
{
  # As nixpkgs has it: nixos/modules/services/cluster/rancher/default.nix.
  units."rke2-${role}.service" = {
    wantedBy = [ "multi-user.target" ];
    text = ''
      [Unit]
      Description=rke2 service

      [Service]
      Environment=PATH=/usr/sbin:/usr/bin:/sbin:/bin NICO_LEASE_RENEW_SECONDS=2
      Type=${if role == "server" then "notify" else "exec"}
      KillMode=process
      Delegate=yes
      Restart=always
      RestartSec=5s
      TimeoutStartSec=0
      ExecStart=${rke2}/bin/rke2 ${role} ${toString flags}
    '';
  };

  etc."rancher/rke2/config.yaml" = builtins.toJSON (
    if addresses.isInitNode then { } else { server = "https://${addresses.host}:9345"; }
  );
}
