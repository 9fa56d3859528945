# A fake for the flakes of nixpkgs and disko. Modules are evaluated against the options in ./nixpkgs,
# and their settings for k3s, SSH and /etc become a system for a sandbox host. The sandbox copies its
# own flake to ./sandbox.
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
          etc = builtins.mapAttrs (_: file: file.text) config.environment.etc // {
            ${if config.time.timeZone != null then "timezone" else null} = "${config.time.timeZone}\n";
          };
          # Like NixOS, this replaces the declared keys and leaves those in root's home directory.
          activation = "install -D -m 0444 ${builtins.head keyFiles} /etc/ssh/authorized_keys.d/root";
        };
    in
    {
      nixosModules.disko = ./disko.nix;
      legacyPackages.${platform} = import ./nixpkgs { system = platform; };
      lib.nixosSystem =
        arguments:
        let
          inherit (import ./nixpkgs/nixos/lib/eval-config.nix arguments) config;
          inherit (toplevel config arguments) options;
          withSource = name: file: config.environment.etc.${name} or { } // file;
        in
        {
          config = config // {
            systemd = config.systemd // options.systemd;
            environment = config.environment // {
              etc = builtins.mapAttrs withSource options.environment.etc;
            };
            system.build = {
              toplevel = builtins.seq config.system.build.toplevel (toplevel config arguments);
              ${if config ? disko then "diskoScript" else null} = builtins.deepSeq config.disko.devices package;
            };
          };
        };
    };
}
