# An ARM64 machine as earlier versions of `nico init` wrote it. Its owner keeps all generations.
{ lib, ... }:
{
  imports = [ ../modules/from-scratch.nix ];
  disko.devices.disk.main.device = "/dev/sda";
  boot.loader.grub.devices = lib.mkForce [ "nodev" ];
  nixpkgs.hostPlatform = "aarch64-linux";

  boot.loader.systemd-boot.configurationLimit = null;
}
