# Reduces the time and memory that NICO needs to evaluate the machines after each commit.
packageSets:
{
  config,
  lib,
  options,
  ...
}:
let
  inherit (options.nixpkgs) hostPlatform;
  system =
    if hostPlatform.isDefined then builtins.head hostPlatform.definitions else config.nixpkgs.system;

  supported = import ./supported.nix;
  platforms = supported options.nixpkgs {
    buildPlatform = null;
    crossSystem = null;
    localSystem = null;
  };
  isDefault = name: options.nixpkgs.${name}.highestPrio >= (lib.mkOptionDefault null).priority;
  canShare =
    !options.nixpkgs.pkgs.isDefined
    && config.nixpkgs.config == { }
    && config.nixpkgs.overlays == [ ]
    && builtins.all isDefault (builtins.attrNames platforms)
    && builtins.isString system
    && packageSets ? ${system};
in
{
  # Omits the NixOS manual and `man configuration.nix`. Other man pages are still installed.
  documentation = supported options.documentation { nixos.enable = lib.mkDefault false; };

  # All machines of one architecture share a package set. A machine that sets `nixpkgs.config`,
  # `nixpkgs.overlays` or another option that affects packages gets its own, as usual in NixOS.
  #
  # Setting `nixpkgs.pkgs` instead would make NixOS reject `nixpkgs.config`. The priority is just
  # above that of NixOS's own definition, so that `lib.mkForce` still wins.
  _module.args.pkgs = lib.mkIf canShare (lib.mkOverride 99 packageSets.${system});
}
