# Evaluates the flakes in the subdirectories of `flakes`, for scripts/check-example.
{
  nixpkgs,
  disko,
  flakes,
}:
let
  lib = import (nixpkgs + "/lib") // {
    nixosSystem = arguments: import (nixpkgs + "/nixos/lib/eval-config.nix") arguments;
  };
  # The overlay lets the rules tell a shared package set from a machine's own.
  packages =
    system:
    import nixpkgs {
      inherit system;
      config = { };
      overlays = [ (_: _: { isShared = true; }) ];
    };
  legacyPackages = {
    aarch64-linux = packages "aarch64-linux";
    x86_64-linux = packages "x86_64-linux";
  };
  outputsOf =
    name: _:
    ((import (flakes + "/${name}/flake.nix")).outputs {
      self = { };
      nixpkgs = { inherit legacyPackages lib; };
      disko.nixosModules.disko = disko;
    }).nixosConfigurations;
  lines = builtins.concatStringsSep "\n";
in
rec {
  outputs = builtins.mapAttrs outputsOf (builtins.readDir flakes);
  rules = import ./rules.nix outputs;

  # The attribute paths to check, one on each line. Reset configurations do not depend on the
  # cluster, so two clusters are enough for them.
  ruleNames = lines (builtins.attrNames rules);
  systemNames = lines (
    builtins.concatMap (
      cluster:
      map (name: ''${cluster}."${name}"'') (
        builtins.filter (
          name: !lib.hasPrefix "minimal" name || cluster == "new" || name == "minimal-arm"
        ) (builtins.attrNames outputs.${cluster})
      )
    ) (builtins.attrNames outputs)
  );

  systems = builtins.mapAttrs (
    _:
    builtins.mapAttrs (
      _:
      { config, ... }:
      # Evaluates the system and its disk layout, and returns the units that the flake defines. The
      # fake nixpkgs has neither disko scripts nor unit files.
      builtins.deepSeq
        [
          config.system.build.toplevel.drvPath
          config.system.build.diskoScript.drvPath or null
        ]
        (
          lines (
            lib.mapAttrsToList (name: unit: "@${name}\n${unit.text}") (
              builtins.intersectAttrs {
                "k3s.service" = null;
                "nix-gc.service" = null;
                "nix-gc.timer" = null;
              } (config.systemd.units or { })
            )
          )
        )
    )
  ) outputs;
}
