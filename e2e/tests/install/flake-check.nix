# Evaluates the project's flake with the `lib` of a nixpkgs alone. Packages are mere paths.
{ nixpkgs }:
let
  lib = import (nixpkgs + "/lib");
  package = name: {
    type = "derivation";
    outPath = "/nix/store/00000000000000000000000000000000-${name}";
  };
  pkgs = {
    inherit lib;
    bash = package "bash";
    git = package "git";
    git-lfs = package "git-lfs";
    ipmitool = package "ipmitool";
    zstd = package "zstd";
    gnupg = package "gnupg";
    makeBinaryWrapper = package "wrapper";
    nixos-anywhere = package "nixos-anywhere";
    openssh = package "openssh";
    util-linux = package "util-linux";
    stdenv.hostPlatform.system = "aarch64-linux";
    rustPlatform.buildRustPackage =
      it:
      assert builtins.pathExists it.cargoLock.lockFile;
      builtins.deepSeq (removeAttrs it [ "src" ]) (package "${it.pname}-${it.version}");
    callPackage = file: more: import file (builtins.intersectAttrs (builtins.functionArgs (import file)) pkgs // more);
  };
  self = (import ../../../flake.nix).outputs {
    inherit self;
    nixpkgs.legacyPackages.x86_64-linux = pkgs;
    nixpkgs.legacyPackages.aarch64-linux = pkgs;
  };

  option = type: lib.mkOption { inherit type; };
  nixos = {
    options.environment.systemPackages = option (lib.types.listOf lib.types.package);
    options.networking.firewall.allowedTCPPorts = option (lib.types.listOf lib.types.port);
    options.networking.firewall.allowedUDPPorts = option (lib.types.listOf lib.types.port);
    options.nix.package = option lib.types.package;
    options.systemd.services = option (lib.types.attrsOf lib.types.anything);
    config.nix.package = package "nix";
    config.services.nico-server.enable = true;
  };
  system = lib.evalModules {
    modules = [
      nixos
      self.nixosModules.default
    ];
    specialArgs.pkgs = pkgs;
    specialArgs.utils.escapeSystemdExecArgs = toString;
  };
in
{
  inherit (self) apps;
  inherit (system) config;
}
