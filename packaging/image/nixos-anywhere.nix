# Debian has no package of nixos-anywhere.
builtins.fetchTarball {
  url = "https://github.com/nix-community/nixos-anywhere/archive/1.14.0.tar.gz";
  sha256 = "sha256-OFtS8OfR9dIQGsXi9+aIKz7QOECQYTSKyGxFBQUuw20=";
}
