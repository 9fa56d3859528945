# Kubernetes on NixOS, for machines that NICO manages. See README.md to get started.
#
# NICO applies `.#<machine>` to each machine, and `.#minimal-<machine>` when the machine leaves
# its cluster. Before evaluating the flake, it replaces cluster.nix with the cluster's members.
#
# NICO writes the join token to /var/lib/nio/files on each machine, where only root can read it.
{
  description = "Kubernetes clusters for NICO";

  inputs = {
    nixpkgs.url = "github:NixOS/nixpkgs/nixos-26.11";
    # Only for machines that are installed from scratch.
    disko.url = "github:nix-community/disko";
    disko.inputs.nixpkgs.follows = "nixpkgs";
  };

  outputs =
    { nixpkgs, disko, ... }:
    let
      cluster = import ./cluster.nix;
      kubernetes = ./modules + "/${import ./distribution.nix}.nix";
      members =
        map (node: node // { role = "server"; }) cluster.controlPlane
        ++ map (node: node // { role = "agent"; }) cluster.workers;

      # The file with a machine's disks and boot loader, falling back to hosts/default.nix.
      hostFile =
        name:
        let
          own = ./hosts + "/${name}.nix";
        in
        if builtins.pathExists own then
          own
        else if builtins.pathExists ./hosts/default.nix then
          ./hosts/default.nix
        else
          throw "hosts/${name}.nix is missing: create it with the disks and the boot loader of ${name}, and add it to Git. See README.md.";

      system =
        node: module:
        nixpkgs.lib.nixosSystem {
          system = "x86_64-linux";
          specialArgs = { inherit cluster disko node; };
          modules = [
            (hostFile node.name)
            (import ./modules/evaluation.nix nixpkgs.legacyPackages)
            (if module == kubernetes then ./modules/virtual-ip.nix else { })
            ./modules/disk-space.nix
            ./modules/pod-interfaces.nix
            ./modules/base.nix
            module
          ];
        };

      outputsOf = node: [
        {
          inherit (node) name;
          value = system node kubernetes;
        }
        {
          name = "minimal-${node.name}";
          value = system node ./modules/empty.nix;
        }
      ];
    in
    {
      nixosConfigurations = builtins.listToAttrs (builtins.concatMap outputsOf members) // {
        # The reset configuration for machines that are not in cluster.nix. It is not specific to a
        # machine, so hosts/default.nix must fit all of them.
        minimal = system { name = "minimal"; } ./modules/empty.nix;
      };
    };
}
