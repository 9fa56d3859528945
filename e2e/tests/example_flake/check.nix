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
  isChecked =
    cluster: name:
    if lib.hasInfix "changed" cluster then
      name == "cp-03"
    else if lib.hasPrefix "minimal" name then
      cluster == "new" || name == "minimal-arm" || lib.hasInfix "-names" cluster && name == "minimal"
    else
      true;
  unitNames = map (name: "${name}.service") (builtins.attrNames (import ./services.nix)) ++ [
    "nix-gc.service"
    "nix-gc.timer"
  ];
in
rec {
  outputs = builtins.mapAttrs outputsOf (builtins.readDir flakes);
  rules = import ./rules.nix outputs // import ./distribution-rules.nix outputs;

  # The attribute paths to check, one on each line. Reset configurations do not depend on the
  # cluster, so a few are enough. The clusters `changed` differ from others only in cp-03.
  ruleNames = lines (builtins.attrNames rules);
  systemNames = lines (
    builtins.concatMap (
      cluster:
      map (name: ''${cluster}."${name}"'') (
        builtins.filter (isChecked cluster) (builtins.attrNames outputs.${cluster})
      )
    ) (builtins.attrNames outputs)
  );

  systems = builtins.mapAttrs (
    _:
    builtins.mapAttrs (
      _:
      { config, ... }:
      # Evaluates the system and its disk layout, and returns the units that the flake defines. The
      # fake nixpkgs has no disko scripts, and its units are not in systemd's syntax.
      builtins.deepSeq
        [
          config.system.build.toplevel.drvPath
          config.system.build.diskoScript.drvPath or null
        ]
        (
          lines (
            map (name: "@${name}\n${config.systemd.units.${name}.text}") (
              builtins.filter (name: config ? systemd.units.${name}) unitNames
            )
          )
        )
    )
  ) outputs;
}
