# Stands in for the flakes of nixpkgs and disko. Modules are evaluated against the options in
# ../example_flake, and what they say of k3s and SSH becomes a system for a host of the sandbox.
{
  outputs =
    { self }:
    let
      platform = import ./sandbox/platform.nix;
      package = (import ./sandbox/package.nix { inherit platform; }).k3s "1.33.1+k3s1";

      toplevel =
        config: arguments:
        let
          inherit (config.services) k3s;
          inherit (config.users.users.root.openssh.authorizedKeys) keyFiles;
          service = import ./sandbox/k3s.nix {
            inherit (arguments.specialArgs) cluster node;
            inherit (k3s) role;
            k3s = package;
            token = k3s.tokenFile;
          };
        in
        import ./sandbox/system.nix { inherit platform; } {
          name = config.networking.hostName;
          units = if k3s.enable then service.units else { };
          etc = builtins.mapAttrs (_: file: file.text) config.environment.etc;
          # From now on, only the keys of the flake open the host.
          activation = "cat ${builtins.head keyFiles} >/root/.ssh/authorized_keys";
        };
    in
    {
      nixosModules.disko = ./disko.nix;
      legacyPackages.x86_64-linux = import ./nixpkgs { system = "x86_64-linux"; };
      lib.nixosSystem =
        arguments:
        let
          inherit (import ./nixpkgs/nixos/lib/eval-config.nix arguments) config;
        in
        {
          config = config // {
            system.build = {
              toplevel = builtins.seq config.system.build.toplevel (toplevel config arguments);
              ${if config ? disko then "diskoScript" else null} = builtins.deepSeq config.disko.devices package;
            };
          };
        };
    };
}
