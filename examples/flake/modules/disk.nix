# A single disk with one root partition, for UEFI and BIOS. nixos-anywhere creates this layout and
# NixOS mounts it. The machine's file in hosts/ names the disk to erase:
#
#   disko.devices.disk.main.device = "/dev/sda";
#
# NixOS finds the partitions by their labels, `disk-<disk name>-<partition name>`. A machine that is
# already installed no longer boots if you change either name.
{ disko, ... }:
{
  imports = [ disko.nixosModules.disko ];

  disko.devices.disk.main = {
    type = "disk";
    content = {
      type = "gpt";
      partitions = {
        # The BIOS boot partition for GRUB.
        BIOS = {
          size = "1M";
          type = "EF02";
        };
        ESP = {
          size = "1G";
          type = "EF00";
          content = {
            type = "filesystem";
            format = "vfat";
            mountpoint = "/boot";
            mountOptions = [ "umask=0077" ];
          };
        };
        root = {
          size = "100%";
          content = {
            type = "filesystem";
            format = "ext4";
            mountpoint = "/";
          };
        };
      };
    };
  };
}
