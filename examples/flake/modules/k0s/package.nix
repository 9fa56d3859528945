# nixpkgs has no k0s, so this is the static binary of a k0s release. It contains Kubernetes, etcd
# and containerd. To upgrade, change the version and the hashes, which this command prints:
#
#   nix store prefetch-file --name k0s https://github.com/k0sproject/k0s/releases/download/v<version>/k0s-v<version>-amd64
pkgs:
let
  # These hashes are the ones that github.com/nix-community/k0s-nix records for the release.
  version = "1.36.8+k0s.0";
  binaries = {
    x86_64-linux = {
      architecture = "amd64";
      hash = "sha256-BBd013c2kQ8VEkDs+2bd/gYG3fQ48NrssvZN0Mx4u9M=";
    };
    aarch64-linux = {
      architecture = "arm64";
      hash = "sha256-ckaUeSqWPnaVx7uwstjaND0+pKNqoVCiKqOUFppMRSY=";
    };
  };

  inherit (pkgs.stdenv.hostPlatform) system;
  binary = binaries.${system} or (throw "modules/k0s/package.nix has no k0s for ${system}: add it.");
  download = pkgs.fetchurl {
    url = "https://github.com/k0sproject/k0s/releases/download/v${version}/k0s-v${version}-${binary.architecture}";
    inherit (binary) hash;
  };
in
# NICO reads the Kubernetes version from this name. Stripping would remove the embedded programs.
pkgs.runCommand "k0s-${version}" { } "install -D -m 0555 ${download} $out/bin/k0s"
