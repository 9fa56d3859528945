# A NixOS-shaped flake without nixpkgs: the systems are plain derivations that have what the toplevel
# of NixOS has.
#
# The operator puts `cluster.nix`, which lists the cluster's members, beside this file. Without it, the
# flake still has `minimal`.
{
  description = "Clusters for the hosts of `nico sandbox`";

  outputs =
    { self }:
    let
      platform = import ./platform.nix;
      distribution = import ./distribution.nix;
      packages = import ./package.nix { inherit platform; };
      system = import ./system.nix { inherit platform; };
      package = packages.${distribution} (import ./kubernetes-version.nix);

      cluster =
        if builtins.pathExists ./cluster.nix then
          import ./cluster.nix
        else
          {
            controlPlane = [ ];
            workers = [ ];
          };

      # The token is beside the flake only with `unsafeSecretsInNixStore`.
      token =
        if builtins.pathExists ./join-token then
          builtins.path {
            name = "join-token";
            path = ./join-token;
          }
        else
          "/var/lib/nio/files/join-token";

      # `fullInstall` needs a disk layout, although these hosts have no disks to partition.
      diskoScript = derivation {
        name = "disko";
        system = platform;
        builder = "/bin/sh";
        args = [
          "-c"
          "echo '#!/bin/sh' >$out && /bin/chmod 555 $out"
        ];
      };

      configuration = toplevel: {
        config = toplevel.options // {
          boot.kernelPackages = { inherit (toplevel) kernel; };
          system.build = { inherit toplevel diskoScript; };
        };
      };

      member = role: node: {
        name = node.name;
        value = configuration (
          system (
            { name = node.name; }
            // import (./. + "/${distribution}.nix") {
              ${distribution} = package;
              inherit
                token
                cluster
                role
                node
                ;
            }
          )
        );
      };

      leaveCluster = "DISTRIBUTION=${distribution} sh ${./modules/leave-cluster.sh}";
      reset = {
        k3s = ''
          ${package}/bin/k3s-killall.sh
          rm -rf /var/lib/rancher /etc/rancher /var/lib/kubelet /var/lib/cni /run/k3s /run/flannel
        '';
        rke2 = "${leaveCluster} ${package}/bin/rke2-killall.sh";
        k0s = leaveCluster;
      };
    in
    {
      nixosConfigurations =
        builtins.listToAttrs (
          map (member "server") cluster.controlPlane ++ map (member "agent") cluster.workers
        )
        // {
          # What a machine runs when it belongs to no cluster. Nothing of the one before is left, so that it
          # can be in any other.
          minimal = configuration (system {
            name = "minimal";
            hostName = "nixos";
            activation = reset.${distribution};
          });
        };
    };
}
