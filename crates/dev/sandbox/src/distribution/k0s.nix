# k0s on one node of the cluster that cluster.nix describes. The scripts are those of
# examples/flake/modules/k0s, and the rest follows k0s.nix there.
{
  k0s,
  cluster,
  role,
  node,
  ...
}:
let
  addresses = import ./addresses.nix {
    inherit cluster;
    node = node // {
      inherit role;
    };
  };
  isController = role == "server";
  command = if isController then "controller" else "worker";
  flags = [
    ''"--kubelet-extra-args=--hostname-override=${node.name} --node-ip=${addresses.nodeIP}"''
  ]
  ++ (if isController then [ "--config=/etc/k0s/k0s.yaml" ] else [ ]);

  controllerFiles."k0s/k0s.yaml" = builtins.toJSON {
    apiVersion = "k0s.k0sproject.io/v1beta1";
    kind = "ClusterConfig";
    metadata.name = "k0s";
    spec = {
      api.address = addresses.nodeIP;
      api.sans = addresses.serverNames;
      storage.type = "etcd";
      storage.etcd.peerAddress = addresses.nodeIP;
      storage.etcd.extraArgs.name = node.name;
      network.nodeLocalLoadBalancing = {
        enabled = true;
        type = "EnvoyProxy";
      };
      telemetry.enabled = false;
    };
  };
in
{
  packages = [ k0s ];

  units."k0s${command}.service" = {
    wantedBy = [ "multi-user.target" ];
    text = ''
      [Unit]
      Description=k0s ${command}

      [Service]
      Environment=PATH=${k0s}/bin:/usr/sbin:/usr/bin:/sbin:/bin NICO_LEASE_RENEW_SECONDS=2
      Type=exec
      ExecCondition=/etc/k0s/start --check
      ExecStart=/etc/k0s/start ${toString flags}
      Restart=always
      RestartSec=10
      KillMode=process
      Delegate=yes
    '';
  };

  # There is no file `no-node`, so that NICO has to detect a controller without a Node.
  etc = {
    "k0s/role" = command;
    "k0s/first-command" = if addresses.isInitNode then "init" else "join";
    "k0s/start" = builtins.readFile ./k0s/start.sh;
    "nico/kubernetes/needs-join" = builtins.readFile ./k0s/needs-join.sh;
    "nico/kubernetes/join" = builtins.readFile ./k0s/join.sh;
  }
  // (if isController then controllerFiles else { });
}
