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
  names = [
    "bash"
    "clevis"
    "cni-plugin-flannel"
    "cni-plugins"
    "conntrack-tools"
    "cri-tools"
    "efibootmgr"
    "etcd"
    "curl"
    "ethtool"
    "flannel"
    "git"
    "git-lfs"
    "gnupg"
    "iproute2"
    "iptables"
    "k3s"
    "keepalived"
    "kmod"
    "nix"
    "openssh"
    "procps"
    "rke2"
    "socat"
    "util-linux"
    "zstd"
  ];
  named = map (name: {
    inherit name;
    value = package name;
  }) names;
  packages = builtins.listToAttrs named // {
    inherit config;
    kubernetes = package "kubernetes" // {
      version = "1.36.2";
    };
    fetchurl = { url, hash }: builtins.seq hash (package (baseNameOf url));
    runCommand =
      name: _: command:
      builtins.seq command (package name);
    symlinkJoin = { name, paths }: builtins.deepSeq paths (package name);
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
