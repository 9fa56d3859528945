# Wrappers for the binaries that the sandbox mounts into its hosts. Their store paths are named as
# those of nixpkgs, so that the version can be read from a closure.
{ platform }:
let
  package =
    program: version:
    derivation {
      name = "${program}-${version}";
      system = platform;
      inherit program version;
      wrapper = ./. + "/${program}.sh";
      containerd = ./containerd.toml.tmpl;
      route = ./default-route.sh;
      killall = ./k3s-killall.sh;
      builder = "/bin/sh";
      PATH = "/usr/bin:/bin";
      args = [
        "-euc"
        ''
          sed "s|@release@|/opt/releases/$version|" "$wrapper" >wrapper
          install -D -m 555 wrapper "$out/bin/$program"
          [ "$program" = k0s ] || install -D -m 555 "$killall" "$out/bin/$program-killall.sh"
          install -D -m 444 "$containerd" "$out/share/config.toml.tmpl"
          install -D -m 444 "$route" "$out/share/default-route.sh"
        ''
      ];
    };
in
{
  k3s = package "k3s";
  rke2 = package "rke2";
  k0s = package "k0s";
}
