# An ARM64 board with U-Boot, systemd-networkd and an overlay.
{ lib, ... }:
{
  fileSystems."/" = {
    device = "/dev/disk/by-label/NIXOS_SD";
    fsType = "ext4";
  };
  boot.loader.grub.enable = false;
  boot.loader.generic-extlinux-compatible.enable = true;
  systemd.network.enable = true;
  networking.useDHCP = false;
  nixpkgs.hostPlatform = lib.mkDefault "aarch64-linux";
  nixpkgs.overlays = [ (_: _: { fromOverlay = true; }) ];
}
