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
  layout = {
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
