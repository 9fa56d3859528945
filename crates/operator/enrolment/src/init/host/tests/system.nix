# Evaluates the reset configuration of the host "a" in the generated flake beside this file.
{
  nixpkgs,
  disko,
  whole,
}:
let
  packages =
    system:
    import nixpkgs {
      inherit system;
      config = { };
      overlays = [ ];
    };
  outputs = (import ./flake.nix).outputs {
    nixpkgs.lib.nixosSystem = import (nixpkgs + "/nixos/lib/eval-config.nix");
    nixpkgs.legacyPackages.aarch64-linux = packages "aarch64-linux";
    nixpkgs.legacyPackages.x86_64-linux = packages "x86_64-linux";
    disko.nixosModules.disko = disko + "/module.nix";
  };
  system = outputs.nixosConfigurations.minimal-a;
  config = import ./modules/supported.nix system.options system.config;
  derivations = [
    config.system.build.toplevel.drvPath
    config.system.build.diskoScript.drvPath or null
  ];
in
builtins.deepSeq (if whole then derivations else null) (import ./declared.nix config)
