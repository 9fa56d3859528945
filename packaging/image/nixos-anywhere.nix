# Debian has no package of it. Version and hash are those of nixpkgs.
builtins.fetchTarball {
  url = "https://github.com/nix-community/nixos-anywhere/archive/1.13.0.tar.gz";
  sha256 = "sha256-61zO8zsFE8C104hCTv04z6a4H8U03OEMrRAXtGsszkE=";
}
