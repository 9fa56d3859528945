{
  flake,
  # Builds what the README installs, which a node can compile: `nico server` and the commands for clusters.
  onlyServer ? false,
  bash,
  git,
  git-lfs,
  ipmitool,
  lib,
  makeBinaryWrapper,
  nixos-anywhere,
  openssh,
  util-linux,
  zstd,
  rustPlatform,
}:
let
  manifest = (builtins.fromTOML (builtins.readFile ../../Cargo.toml)).workspace.package;
in
rustPlatform.buildRustPackage {
  pname = "nico";
  inherit (manifest) version;
  src = flake;
  cargoLock.lockFile = ../../Cargo.lock;
  cargoBuildFlags = [ "--package=nico-cli" ];
  buildType = if onlyServer then "quick" else "release";
  buildNoDefaultFeatures = onlyServer;
  buildFeatures = if onlyServer then [ "server" ] else [ ];
  # The server and etcd may run beside this build.
  preBuild = "${util-linux}/bin/renice --priority 19 $$";
  env.NICO_COMMIT = flake.rev or "unknown";
  # The tests need root and network namespaces.
  doCheck = false;

  nativeBuildInputs = [ makeBinaryWrapper ];
  # `nix` comes from the user's PATH, so that it matches the daemon.
  postInstall = ''
    sh packaging/install-extras $out
    wrapProgram $out/bin/nico --suffix PATH : ${bash}/bin:${git}/bin:${git-lfs}/bin:${ipmitool}/bin:${nixos-anywhere}/bin:${openssh}/bin:${zstd}/bin
  '';

  meta = {
    description = "Bare-metal Kubernetes from Git";
    homepage = manifest.repository;
    license = lib.licenses.asl20;
    mainProgram = "nico";
  };
}
