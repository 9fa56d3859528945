{
  description = "Bare-metal Kubernetes from Git";

  inputs.nixpkgs.url = "github:NixOS/nixpkgs/nixos-26.11";

  outputs =
    { self, nixpkgs }:
    {
      packages = builtins.mapAttrs (_: pkgs: {
        default = pkgs.callPackage ./packaging/nix/package.nix { flake = self; };
        server = pkgs.callPackage ./packaging/nix/package.nix {
          flake = self;
          onlyServer = true;
        };
      }) { inherit (nixpkgs.legacyPackages) x86_64-linux aarch64-linux; };

      apps = builtins.mapAttrs (_: packages: {
        default = {
          type = "app";
          program = "${packages.default}/bin/nico";
        };
      }) self.packages;

      checks.x86_64-linux.vm = nixpkgs.legacyPackages.x86_64-linux.testers.runNixOSTest (
        import ./packaging/nix/vm-test.nix self
      );

      nixosModules.default =
        {
          config,
          lib,
          pkgs,
          ...
        }:
        let
          packages = self.packages.${pkgs.stdenv.hostPlatform.system};
        in
        {
          imports = [ ./packaging/nix/module.nix ];
          services.nico-server.package = lib.mkDefault (
            if config.services.nico-server.onNode then packages.server else packages.default
          );
        };
    };
}
