# Returns what a full installation needs to know about a NixOS system. The result is null if these
# options cannot be evaluated, which must not affect a system that is already installed.
system:
let
  inherit (system) config;
  disks = builtins.attrValues (config.disko.devices.disk or { });
  # Old-style partition tables are lists, and disko does not address them by label.
  partitionsOf =
    disk:
    if builtins.isAttrs (disk.content.partitions or null) then
      builtins.attrValues disk.content.partitions
    else
      [ ];
  isFoundByLabel = partition: builtins.match "/dev/disk/by-partlabel/.*" (partition.device or "") != null;
  # Every part of the layout, from the disks and pools down to their file systems.
  children = value: if builtins.isList value then value else builtins.attrValues value;
  partsBelow =
    part:
    [ part ]
    ++ builtins.concatMap partsBelow (
      (if part.content or null == null then [ ] else [ part.content ])
      ++ builtins.concatMap (name: children (part.${name} or { })) [
        "partitions"
        "lvs"
        "datasets"
      ]
    );
  parts = builtins.concatMap (kind: builtins.concatMap partsBelow (children (config.disko.devices.${kind} or { }))) [
    "disk"
    "mdadm"
    "lvm_vg"
    "zpool"
    "bcachefs_filesystems"
  ];
  # The files from which disko reads the keys of a part, in its own order of precedence. "prompt" stands for a person.
  keysOf =
    part:
    let
      zfs = part.rootFsOptions or { } // (if builtins.isAttrs (part.options or null) then part.options else { });
      location = zfs.keylocation or (if zfs.encryption or "off" == "off" then "none" else "prompt");
      inFile = builtins.match "file://(.*)" location;
    in
    if part.type or "" == "luks" then
      [
        (part.settings.keyFile or (
          if part.askPassword or false then
            "prompt"
          else if part.passwordFile or null != null then
            part.passwordFile
          else
            part.keyFile or null
        )
        )
      ]
      ++ part.additionalKeyFiles or [ ]
    else if location == "prompt" then
      [ location ]
    else if inFile != null then
      inFile
    else
      [ (part.passwordFile or null) ];
  # A hook may create a key, and the installer gets the Nix store.
  hooks = toString (map (part: "${part.preCreateHook or ""} ${part.postCreateHook or ""}") parts);
  isSupplied = key: builtins.substring 0 11 key == "/nix/store/" || key != "prompt" && builtins.replaceStrings [ key ] [ "" ] hooks != hooks;
  keys = map (key: "${key}") (builtins.filter (key: key != null) (builtins.concatMap keysOf parts));
  diskKey = "/run/nico-disk-key";
  layout = {
    keys = builtins.filter (key: !isSupplied key && key != diskKey) keys;
    usesDiskKey = builtins.elem diskKey keys;
    tang = config.system.build.diskEncryption.tang or null;
    sizes = map (disk: {
      inherit (disk) device;
      partitions = map (partition: partition.size or "0") (partitionsOf disk);
    }) (builtins.filter (disk: disk ? device) disks);
    platform = system.pkgs.stdenv.hostPlatform.system or null;
    devices = map (disk: disk.device) (builtins.filter (disk: disk ? device) disks);
    labels = map (partition: partition.label or "") (
      builtins.filter isFoundByLabel (builtins.concatMap partitionsOf disks)
    );
    substituters = config.nix.settings.substituters or [ ];
    trustedPublicKeys = config.nix.settings.trusted-public-keys or [ ];
  };
in
if (builtins.tryEval (builtins.deepSeq layout true)).success then layout else null
