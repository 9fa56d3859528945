# What must hold in the systems of the k3s flake, by the rule's name. The argument has the outputs
# of the flake for each file in clusters/.
{
  new,
  reinstalled,
  older,
  endpoint,
  names,
  ipv6,
  cable,
  hardware,
  ...
}:
let
  config = output: output.config;
  joins = output: builtins.fromJSON (config output).environment.etc."rancher/k3s/config.yaml".text;
  unit = output: toString (config output).systemd.services.k3s.serviceConfig.ExecStart;
  drivers = output: (config output).boot.initrd.availableKernelModules;
  cleanup = output: (config output).systemd.services.nix-gc.preStart or "";
  inherit (builtins) all any elem match;
  has = part: text: match ".*${part}.*" text != null;
in
{
  "the first control plane founds the cluster" = joins new.cp-01 == { cluster-init = true; };
  "the others join it" =
    joins new.cp-02 == { server = "https://10.0.0.11:6443"; }
    && joins new.w-01 == { server = "https://10.0.0.11:6443"; };
  "without `join` the first control plane founds, too" =
    joins older.cp-01 == joins new.cp-01 && joins older.w-01 == joins new.w-01;
  "a first control plane that lost its disk joins its old cluster" =
    joins reinstalled.cp-01 == { server = "https://10.0.0.12:6443"; };
  "who is joined changes without a restart of k3s" =
    unit reinstalled.cp-01 == unit new.cp-01 && unit reinstalled.w-01 == unit new.w-01;
  "k3s reads the file that says who is joined" =
    (config new.cp-01).services.k3s.configPath == "/etc/rancher/k3s/config.yaml";
  "with an endpoint the others join through it, on its port" =
    joins endpoint.cp-01 == { cluster-init = true; }
    && joins endpoint.cp-02 == { server = "https://[fd00::10]:7443"; };
  "the API answers under the names of its machine and of the endpoint" =
    elem "--tls-san=fd00::10" (config endpoint.cp-02).services.k3s.extraFlags
    && elem "--tls-san=cp-02.lan" (config endpoint.cp-02).services.k3s.extraFlags;

  "a Node registers with the startup taint only if the cluster has one" =
    (config endpoint.cp-02).services.k3s.nodeTaint == [ "nico.homystack.com/uninitialized:NoSchedule" ]
    && (config new.cp-02).services.k3s.nodeTaint == [ ];
  "a Node has the name of the Machine" = (config new.cp-02).services.k3s.nodeName == "cp-02";
  "a running kernel gets the new name" =
    (config new.cp-02).boot.kernel.sysctl."kernel.hostname" == "cp-02"
    && (config names."w.01").boot.kernel.sysctl."kernel.hostname" == "w-01";
  "a machine without an address tells k3s none" =
    (config new.cp-01).services.k3s.nodeIP == "10.0.0.11"
    && (config names.cp-01).services.k3s.nodeIP == null
    && joins names."w.01" == { server = "https://cp-01.lan:6443"; };

  "machines with IPv6 alone find each other" =
    (config ipv6.cp-01).services.k3s.nodeIP == "fd00::11"
    && joins ipv6.cp-02 == { server = "https://[fd00::11]:6443"; };
  "a machine's own file can name an address of each family" =
    (config new.cp-02).services.k3s.nodeIP == "10.0.0.12,fd00::12";
  "an address that one cable knows is neither that of a Node nor one to join" =
    (config cable.cp-01).services.k3s.nodeIP == null
    && (config cable.w-01).services.k3s.nodeIP == null
    && joins cable.w-01 == { server = "https://cp-01.lan:6443"; };

  "a machine installed by hand keeps its disks and its boot loader" =
    has "11111111" (config new.cp-01).fileSystems."/".device
    && (config new.cp-01).boot.loader.grub.devices == [ "/dev/sda" ]
    && (config new.cp-02).boot.loader.systemd-boot.enable
    && !(config new.cp-02).boot.loader.grub.enable;
  "it keeps them when it leaves" =
    (config new.minimal-cp-01).fileSystems."/".device == (config new.cp-01).fileSystems."/".device
    && (config new.minimal-cp-02).boot.loader.systemd-boot.enable;
  "a machine installed from scratch starts with UEFI and with BIOS, also in a virtual machine" =
    (config new.w-01).boot.loader.grub.devices == [ "/dev/vda" ]
    && (config new.w-01).boot.loader.grub.efiSupport
    && (config new.w-01).fileSystems ? "/boot"
    && elem "virtio_blk" (config new.w-01).boot.initrd.availableKernelModules;

  "only a machine that leaves is emptied, and none runs k3s then" =
    (config new.minimal-w-01).system.activationScripts ? leaveCluster
    && (config new.minimal).system.activationScripts ? leaveCluster
    && !(config new.minimal-w-01).services.k3s.enable
    && !((config new.w-01).system.activationScripts ? leaveCluster);

  "the k3s unit contains no zone, which systemd would read as a specifier" =
    !has "%" (unit cable.cp-01)
    && !has "%" (unit cable.w-02)
    && elem "--tls-san=fe80::11" (config cable.cp-01).services.k3s.extraFlags;

  "the initrd has drivers for VMD, eMMC and USB disks" = all (name: elem name (drivers new.w-01)) [
    "sdhci_acpi"
    "sdhci_pci"
    "uas"
    "usb_storage"
    "vmd"
    "vmw_pvscsi"
  ];
  "an ARM machine gets no x86 drivers and no BIOS boot loader" =
    all
      (
        output:
        elem "sdhci_pci" (drivers output)
        && !any (name: elem name (drivers output)) [
          "hv_storvsc"
          "vmd"
          "vmw_pvscsi"
        ]
        && (config output).boot.loader.grub.devices == [ "nodev" ]
      )
      [
        hardware.arm
        hardware.arm-older
      ];
  "only a machine that names its disk gets other partition labels" =
    (config hardware.arm).fileSystems."/".device == "/dev/disk/by-partlabel/disk-5f0c1a9e-root"
    && (config hardware.arm-older).fileSystems."/".device == "/dev/disk/by-partlabel/disk-main-root";

  "every boot loader has a limit" =
    (config new.cp-01).boot.loader.grub.configurationLimit == 5
    && (config new.cp-02).boot.loader.systemd-boot.configurationLimit == 5
    && (config new.cp-02).boot.loader.limine.maxGenerations == 5
    && (config hardware.board).boot.loader.generic-extlinux-compatible.configurationLimit == 5;
  "garbage collection keeps every generation in the boot menu" =
    (config new.minimal-cp-02).nix.gc.automatic
    && has "--delete-generations [+]5\n" (cleanup new.cp-02)
    && has "--delete-generations [+]10\n" (cleanup new.w-01)
    && has "--delete-generations [+]20\n" (cleanup hardware.custom)
    && cleanup hardware.arm-older == "";

  "network services leave the interfaces of Pods alone" =
    elem "veth*" (config new.w-01).networking.dhcpcd.denyInterfaces
    && elem "interface-name:flannel*" (config hardware.custom).networking.networkmanager.unmanaged
    && (config hardware.board).systemd.network.networks."05-pod-interfaces".linkConfig.Unmanaged;

  "machines share the package set of their architecture" =
    new.w-01.pkgs.isShared
    && new.cp-01.pkgs.isShared
    && hardware.arm.pkgs.isShared
    && hardware.arm.pkgs.stdenv.hostPlatform.system == "aarch64-linux";
  "a machine can configure nixpkgs and add overlays" =
    hardware.custom.pkgs.config.allowUnfree && hardware.board.pkgs.fromOverlay;
}
