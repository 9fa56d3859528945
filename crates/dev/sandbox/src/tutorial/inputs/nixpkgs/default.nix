# A fake package set with the packages that the example uses.
{
  system,
  config ? { },
  overlays ? [ ],
}:
let
  package = name: rec {
    outPath = "/nix/store/00000000000000000000000000000000-${name}";
    out = { inherit outPath; };
  };
  packages = {
    inherit config;
    iproute2 = package "iproute2";
    iptables = package "iptables";
    k3s = package "k3s";
    nix = package "nix";
    runtimeShell = "${package "bash"}/bin/bash";
    stdenv.hostPlatform = rec {
      inherit system;
      isAarch64 = system == "aarch64-linux";
      isx86 = isx86_64 || system == "i686-linux";
      isx86_64 = system == "x86_64-linux";
    };
  };
  final = builtins.foldl' (previous: overlay: previous // overlay final previous) packages overlays;
in
final
