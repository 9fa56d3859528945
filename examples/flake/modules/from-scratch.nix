# Settings for a machine that NICO installs. Its hardware is unknown, so these are generic enough
# to boot on most machines.
{ modulesPath, ... }:
{
  imports = [
    (modulesPath + "/profiles/qemu-guest.nix")
    (modulesPath + "/installer/scan/not-detected.nix")
    ./disk.nix
  ];

  # Drivers for RAID controllers and hypervisors that the default initrd lacks.
  boot.initrd.availableKernelModules = [
    "aacraid"
    "hpsa"
    "hv_storvsc"
    "megaraid_sas"
    "mpt3sas"
    "mptspi"
    "nvme"
    "smartpqi"
    "vmw_pvscsi"
  ];

  # Boots with UEFI and BIOS. disko sets the device.
  boot.loader.grub = {
    enable = true;
    efiSupport = true;
    efiInstallAsRemovable = true;
    # Every kernel is copied to /boot, which has 1 GB.
    configurationLimit = 10;
  };
}
