# Returns what a NixOS configuration declares about booting. The configuration has no removed options. If one of the
# others throws, the result has only the names of those that do, as `unreadable`.
config:
let
  inherit (builtins) any attrValues concatMap filter isString;
  isReadable = value: (builtins.tryEval (builtins.deepSeq value null)).success;
  text = value: if value == null then "" else builtins.unsafeDiscardStringContext (toString value);
  names =
    value:
    map text (if builtins.isAttrs value then filter (name: value.${name}) (builtins.attrNames value) else value);

  boot = config.boot or { };
  initrd = boot.initrd or { };
  loader = boot.loader or { };
  kernel = boot.kernelPackages.kernel or { };
  # Every NixOS that has this option reads it, so it can throw only where the scripted initrd is gone.
  usesSystemd = !isReadable (initrd.systemd.enable or true) || initrd.systemd.enable or true;
  luks = initrd.luks.devices or { };
  first = paths: builtins.head (filter isString paths ++ [ "/boot" ]);
  limitOf =
    it:
    let
      limit = it.configurationLimit or null;
    in
    if limit != null && limit > 0 then limit else null;

  # Commands in the initrd can open or mount anything, so a word in them turns a refusal into a warning.
  commands =
    if usesSystemd then
      concatMap (service: [
        (service.script or "")
        (service.preStart or "")
        (service.serviceConfig.ExecStart or "")
      ]) (attrValues (initrd.systemd.services or { }))
      ++ map (mount: "mount ${mount.where or ""}") (initrd.systemd.mounts or [ ])
    else
      map (name: initrd.${name} or "") [
        "preDeviceCommands"
        "preLVMCommands"
        "postDeviceCommands"
        "postResumeCommands"
        "postMountCommands"
      ];
  # The scripted initrd also contains the commands with which NixOS itself opens the declared volumes.
  generated =
    concatMap (it: [
      "cryptsetup luksOpen ${text it.device} ${it.name}"
      "cryptsetup luksChangeKey ${text it.device}"
    ]) (filter (it: it ? device && it ? name) (attrValues luks))
    ++ [ "/run/cryptsetup" "cryptsetup-askpass" "key slot with cryptsetup" ];
  without = words: builtins.replaceStrings words (map (_: "") words);
  custom = map (command: without generated (text command)) commands;
  mentions = words: any (command: without words command != command) custom;

  # The fields of the result, by the options that they come from.
  fields = {
    "boot.initrd.enable".hasInitrd = config ? fileSystems && (initrd.enable or true) && !(boot.isContainer or false);
    "fileSystems".fileSystems = map (
      name:
      let
        it = config.fileSystems.${name};
      in
      {
        mountPoint = text (it.mountPoint or name);
        device =
          if isString (it.device or null) then
            text it.device
          else if isString (it.label or null) then
            "LABEL=${text it.label}"
          else
            "";
        fsType = text (it.fsType or "auto");
        options = map text (it.options or [ ]);
        neededForBoot = it.neededForBoot or false;
      }
    ) (filter (name: config.fileSystems.${name}.enable or true) (builtins.attrNames (config.fileSystems or { })));
    "boot.initrd.availableKernelModules".modules =
      names (initrd.availableKernelModules or [ ]) ++ names (initrd.kernelModules or [ ]);
    "boot.initrd.luks.devices".luks = builtins.mapAttrs (_: it: text (it.device or null)) luks;
    "boot.initrd.clevis".hasClevis =
      (initrd.clevis.enable or false) || (initrd.clevisLuksAskpass.enable or false);
    "boot.initrd.systemd.tpm2.enable".hasTpm = usesSystemd && (initrd.systemd.tpm2.enable or true);
    "boot.initrd.services.lvm.enable".lvm = !usesSystemd || (initrd.services.lvm.enable or true);
    "boot.swraid.enable".raid = boot.swraid.enable or null;
    "networking.hostId".hostId = config.networking.hostId or null;
    "boot.zfs.forceImportRoot".forcesImport = boot.zfs.forceImportRoot or null;

    ${if usesSystemd then "boot.initrd.systemd" else "boot.initrd"} = {
      opensDevices =
        (initrd.luks.forceLuksSupportInInitrd or false)
        || (initrd.systemd.root or null) == "gpt-auto"
        || (luks == { } && (initrd.systemd.contents or { }) ? "/etc/crypttab")
        || mentions [ "cryptsetup" "mdadm" "vgchange" "lvchange" "losetup" ];
      runsClevis = mentions [ "clevis" ];
      createsDevices =
        (initrd.systemd.repart.enable or false)
        || mentions [ "mkfs" "disko" "parted" "sgdisk" "sfdisk" "zfs create" "zfs clone" "zfs rename" "zfs rec" ];
      mountsStore = mentions [ "/sysroot/nix" "/mnt-root/nix" "targetRoot/nix" ];
    };

    "boot.kernelPackages" = {
      kernelVersion = kernel.version or null;
      hasStandardKernel =
        (kernel.pname or "") == "linux"
        && (kernel.structuredExtraConfig or null) == { }
        && (boot.kernelPatches or [ ]) == [ ];
    };
    "boot.kernelParams".kernelParameters = if boot ? kernelParams then map text boot.kernelParams else null;

    "boot.loader" = {
      systemdBoot = loader.systemd-boot.enable or false;
      grub =
        if loader.grub.enable or false then
          {
            efi = loader.grub.efiSupport or false;
            devices = concatMap (it: map text it.devices) (loader.grub.mirroredBoots or [ ]);
            isMirrored = builtins.length (loader.grub.mirroredBoots or [ ]) > 1;
          }
        else
          null;
      esp = loader.efi.efiSysMountPoint or null;
      kernels =
        if loader.systemd-boot.enable or false then
          {
            loader = "SystemdBoot";
            mountPoint = first [ (loader.systemd-boot.xbootldrMountPoint or null) (loader.efi.efiSysMountPoint or null) ];
            limit = limitOf loader.systemd-boot;
          }
        else if loader.grub.enable or false then
          {
            loader = "Grub";
            mountPoint = first (map (it: it.path) (loader.grub.mirroredBoots or [ ]));
            limit = limitOf loader.grub;
          }
        else
          null;
    };

    "networking.interfaces".addresses =
      concatMap (it: map (it: text it.address) ((it.ipv4.addresses or [ ]) ++ (it.ipv6.addresses or [ ]))) (
        attrValues (config.networking.interfaces or { })
      )
      ++ concatMap (
        it:
        map text (
          (it.address or [ ])
          ++ [ (it.networkConfig.Address or "") ]
          ++ map (it: it.Address or it.addressConfig.Address or "") (it.addresses or [ ])
        )
      ) (attrValues (config.systemd.network.networks or { }));
    "services.dbus.implementation".dbus = config.services.dbus.implementation or null;
  };
  unreadable = filter (option: !isReadable fields.${option}) (builtins.attrNames fields);
in
if unreadable == [ ] then builtins.foldl' (all: some: all // some) { } (attrValues fields) else { inherit unreadable; }
