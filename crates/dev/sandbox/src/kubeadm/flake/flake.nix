# kubeadm on the hosts of `nico sandbox`, without nixpkgs. Edit settings.nix and push to start a rollout.
#
# modules/ has the files that `nico init --distribution kubeadm` writes.
# The operator puts `cluster.nix` beside this file. Without it the flake still has `minimal`.
{
  description = "A kubeadm cluster for the hosts of `nico sandbox`";

  outputs =
    { self }:
    let
      platform = import ./platform.nix;
      system = import ./system.nix { inherit platform; };
      settings = import ./settings.nix;

      cluster =
        if builtins.pathExists ./cluster.nix then
          import ./cluster.nix
        else
          {
            controlPlane = [ ];
            workers = [ ];
          };

      configuration = options: { config.system.build.toplevel = system options; };

      member = role: node: {
        inherit (node) name;
        value = configuration (
          import ./node.nix {
            inherit
              cluster
              node
              role
              settings
              ;
          }
        );
      };
    in
    {
      nixosConfigurations =
        builtins.listToAttrs (
          map (member "control-plane") cluster.controlPlane ++ map (member "worker") cluster.workers
        )
        // {
          minimal = configuration {
            name = "minimal";
            hostName = "nixos";
            activation = ''
              DISTRIBUTION=kubeadm sh ${./modules/leave-cluster.sh}
              sh ${./leave.sh}
            '';
          };
        };
    };
}
