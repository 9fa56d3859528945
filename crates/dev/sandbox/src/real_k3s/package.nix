# The k3s package: a wrapper for the binary that the sandbox mounts into its hosts. Its store path is
# named as that of nixpkgs, so that the version can be read from a closure.
{ platform }:
{
  k3s =
    version:
    derivation {
      name = "k3s-${version}";
      system = platform;
      wrapper = ./k3s.sh;
      containerd = ./containerd.toml.tmpl;
      killall = ./k3s-killall.sh;
      builder = "/bin/sh";
      PATH = "/usr/bin:/bin";
      args = [
        "-euc"
        ''
          install -D -m 555 "$wrapper" "$out/bin/k3s"
          install -D -m 555 "$killall" "$out/bin/k3s-killall.sh"
          install -D -m 444 "$containerd" "$out/share/config.toml.tmpl"
        ''
      ];
    };
}
