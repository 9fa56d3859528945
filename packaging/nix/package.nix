{
  flake,
  git,
  git-lfs,
  ipmitool,
  lib,
  makeBinaryWrapper,
  nixos-anywhere,
  openssh,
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
  env.NICO_COMMIT = flake.shortRev or "unknown";
  # The tests need root and network namespaces.
  doCheck = false;

  nativeBuildInputs = [ makeBinaryWrapper ];
  # `nix` comes from the user's PATH, so that it matches the daemon.
  postInstall = ''
    sh packaging/install-extras $out
    wrapProgram $out/bin/nico --suffix PATH : ${git}/bin:${git-lfs}/bin:${ipmitool}/bin:${nixos-anywhere}/bin:${openssh}/bin:${zstd}/bin
  '';

  meta = {
    description = "Bare-metal Kubernetes from Git";
    homepage = manifest.repository;
    license = lib.licenses.asl20;
    mainProgram = "nico";
  };
}
