# An ARM64 machine that is installed from scratch, with its own partition labels.
{
  imports = [ ../modules/from-scratch.nix ];
  disko.devices.disk.main.device = "/dev/sda";
  disko.devices.disk.main.name = "5f0c1a9e";
  nixpkgs.hostPlatform = "aarch64-linux";
}
