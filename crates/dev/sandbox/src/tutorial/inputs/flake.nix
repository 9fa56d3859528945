# A fake for the flakes of nixpkgs, disko and NICO. Modules are evaluated against the options in ./nixpkgs,
# and their settings for Kubernetes, the virtual IP, services, SSH, /etc and the activation become a system for a sandbox
# host. The sandbox copies its own flake to ./sandbox.
{
  outputs =
    { self }:
    let
      platform = import ./sandbox/platform.nix;
      lib = import ./nixpkgs/lib;
      pkgs = self.legacyPackages.${platform};

      # The sandbox has a real release of at most one distribution.
      versions = {
        k0s = "1.36.8+k0s.0";
        k3s = "1.33.1+k3s1";
        rke2 = "1.33.1+rke2r1";
      }
      // import ./release.nix;
      packages = builtins.mapAttrs (name: it: it versions.${name}) (import ./sandbox/package.nix { inherit platform; });

      toplevel =
        specialArgs: options: config:
        let
          inherit (config.users.users.root.openssh.authorizedKeys) keyFiles keys;
          authorized = builtins.concatStringsSep "\n" (map builtins.readFile keyFiles ++ keys);
          parts = import ./sandbox/from-modules.nix {
            inherit config lib packages pkgs specialArgs;
          };
        in
        import ./sandbox/system.nix { inherit platform; } {
          inherit (parts) packages;
          inherit (config.boot) kernelParams;
          units = parts.units // import ./services.nix { inherit config lib platform; };
          name = config.networking.hostName;
          etc = parts.etc // {
            "sandbox/hardware.json" = builtins.toJSON (import ./unapplied.nix { inherit config lib options; });
            ${if config.time.timeZone != null then "timezone" else null} = "${config.time.timeZone}\n";
          };
          # Like NixOS, this replaces the declared keys and leaves those in root's home directory.
          activation = ''
            install -D -m 0444 ${builtins.toFile "authorized_keys" authorized} /etc/ssh/authorized_keys.d/root
            ${parts.activation}
          '';
        };
    in
    {
      nixosModules.disko = ./disko.nix;
      # The real module, with the `nico` that every host has. A server on a host finds these inputs where the workstation has them.
      nixosModules.default =
        { config, ... }:
        {
          imports = [ ./packaging/nix/module.nix ];
          services.nico-server.package = { outPath = "/opt/nico"; };
          systemd.services = lib.mkIf config.services.nico-server.enable {
            nico-server.preStart = "cp -rf /var/sandbox/run/* /run";
          };
        };
      legacyPackages.${platform} = import ./nixpkgs { system = platform; };
      lib.nixosSystem =
        arguments:
        let
          evaluated = import ./nixpkgs/nixos/lib/eval-config.nix arguments;
          inherit (evaluated) config;
          system = toplevel arguments.specialArgs evaluated.options config;
          inherit (system) options;
          withSource = name: file: config.environment.etc.${name} or { } // file;
        in
        {
          inherit (evaluated) options;
          config = config // {
            systemd = config.systemd // options.systemd;
            environment = config.environment // {
              etc = builtins.mapAttrs withSource options.environment.etc;
            };
            system.build = config.system.build // {
              toplevel = builtins.seq config.system.build.toplevel system;
              ${if config ? disko then "diskoScript" else null} = builtins.deepSeq config.disko.devices packages.k3s;
            };
          };
        };
    };
}
