# Settings for a machine that NICO installs. They are generic enough to boot most machines, even
# without a hardware scan in hosts/hardware/.
{
  lib,
  modulesPath,
  pkgs,
  ...
}:
let
  inherit (pkgs.stdenv.hostPlatform) isAarch64 isx86 isx86_64;
in
{
  imports = [
    (modulesPath + "/profiles/qemu-guest.nix")
    (modulesPath + "/installer/scan/not-detected.nix")
    ./disk.nix
  ];

  # Drivers for RAID controllers, hypervisors, eMMC and USB disks that the default initrd lacks. The
  # build fails if the kernel of the machine's architecture does not have one of them.
  boot.initrd.availableKernelModules = [
    "aacraid"
    "hpsa"
    "megaraid_sas"
    "mpt3sas"
    "mptspi"
    "nvme"
    "sdhci_pci"
    "smartpqi"
    "uas"
    "usb_storage"
  ]
  ++ lib.optionals (isx86 || isAarch64) [ "sdhci_acpi" ]
  ++ lib.optionals isx86 [
    "hv_storvsc"
    "vmw_pvscsi"
  ]
  # Intel VMD, which hides NVMe disks when the firmware is in RAID mode.
  ++ lib.optionals isx86_64 [ "vmd" ];

  # Boots with UEFI and BIOS. disko sets the device.
  boot.loader.grub = {
    enable = true;
    efiSupport = true;
    efiInstallAsRemovable = true;
    # Only x86 machines have a BIOS.
    devices = lib.mkIf (!isx86) (lib.mkOverride 90 [ "nodev" ]);
    # Every kernel is copied to /boot, which has 1 GB. A machine's file can set another limit.
    configurationLimit = lib.mkOverride 900 10;
    extraInstallCommands = ''
      (
      export PATH=${pkgs.efibootmgr}/bin:${pkgs.util-linux}/bin
      ${builtins.readFile ./boot-entry.sh}
      )
    '';
  };
}
