# The packages of the simulated distributions. Their store paths are named as those of nixpkgs, so that
# the version can be told from a closure. The programs and their etcd get one worker thread each, because
# on hosts that share a few cores, further threads mostly wake each other.
{ platform }:
let
  package =
    program: version:
    derivation {
      name = "${program}-${version}";
      system = platform;
      inherit program version;
      killall = ./k3s-killall.sh;
      builder = "/bin/sh";
      PATH = "/usr/bin:/bin";
      args = [
        "-euc"
        ''
          mkdir -p "$out/bin"
          printf '#!/bin/sh\nexport GOMAXPROCS=1 TOKIO_WORKER_THREADS=1\nexec /opt/nico/bin/nico sandbox %s --release %s -- "$@"\n' "$program" "$version" >"$out/bin/$program"
          [ "$program" = k0s ] || cp "$killall" "$out/bin/$program-killall.sh"
          chmod 555 "$out"/bin/*
        ''
      ];
    };
in
{
  k3s = package "k3s";
  rke2 = package "rke2";
  k0s = package "k0s";
}
