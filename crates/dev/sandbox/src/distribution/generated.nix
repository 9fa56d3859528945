# Runs the module that `nico init` generates for this distribution.
{
  cluster,
  role,
  node,
  ...
}:
let
  platform = import ./platform.nix;
  evaluated = import ./nixpkgs/nixos/lib/eval-config.nix {
    system = platform;
    specialArgs = {
      inherit cluster;
      node = node // { inherit role; };
    };
    modules = [
      (./modules + "/${import ./distribution.nix}.nix")
      ./modules/virtual-ip.nix
    ];
  };
  withVersion = _: package: package (import ./kubernetes-version.nix);
in
import ./from-modules.nix {
  inherit (evaluated) config pkgs;
  lib = import ./nixpkgs/lib;
  packages = builtins.mapAttrs withVersion (import ./package.nix { inherit platform; });
}
