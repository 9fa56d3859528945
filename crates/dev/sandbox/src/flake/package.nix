# What stands in for the k3s package. Its store path is named as that of nixpkgs, so that the version
# can be told from a closure.
{ platform }:
{
  k3s =
    version:
    derivation {
      name = "k3s-${version}";
      system = platform;
      inherit version;
      killall = ./k3s-killall.sh;
      builder = "/bin/sh";
      PATH = "/usr/bin:/bin";
      args = [
        "-euc"
        ''
          mkdir -p "$out/bin"
          printf '#!/bin/sh\nexec /opt/nico/bin/nico sandbox k3s --release %s -- "$@"\n' "$version" >"$out/bin/k3s"
          cp "$killall" "$out/bin/k3s-killall.sh"
          chmod 555 "$out/bin/k3s" "$out/bin/k3s-killall.sh"
        ''
      ];
    };
}
