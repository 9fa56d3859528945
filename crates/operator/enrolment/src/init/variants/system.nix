# Evaluates one system of the generated flake beside this file, with its disk layout.
{
  nixpkgs,
  disko,
  nico,
  output,
}:
let
  pkgs = import nixpkgs {
    system = "x86_64-linux";
    config = { };
    overlays = [ ];
  };
  inputs = {
    nixpkgs.lib.nixosSystem = import (nixpkgs + "/nixos/lib/eval-config.nix");
    nixpkgs.legacyPackages.x86_64-linux = pkgs;
    nixpkgs.legacyPackages.aarch64-linux = null;
    disko.nixosModules.disko = disko;
    nico = (import (nico + "/flake.nix")).outputs {
      inherit (inputs) nixpkgs;
      # The source is left out, because it would be copied with its build directory. The sandbox's nixpkgs builds no package.
      self =
        inputs.nico
        // {
          outPath = ./modules;
        }
        // (if pkgs ? callPackage then { } else { packages.x86_64-linux.server.outPath = "/nico"; });
    };
  };
  system = ((import ./flake.nix).outputs inputs).nixosConfigurations.${output};
  config = import ./modules/supported.nix system.options system.config;
in
builtins.deepSeq [ config.system.build.toplevel.drvPath config.system.build.diskoScript.drvPath or null ] {
  inherit (config) warnings;
  boot = import ./declared.nix config;
  hasNoNode = config.environment.etc ? "nico/kubernetes/no-node";
  server = config.systemd.services.nico-server.serviceConfig.ExecStart or null;
  bootsOthers = builtins.elem 4011 config.networking.firewall.allowedUDPPorts;
}
