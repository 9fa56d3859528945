# A stand-in for disko's module: the options that the example uses, with the types of disko's
# lib/types, and what becomes of them in NixOS. It also works with the real nixpkgs.
{ config, lib, ... }:
let
  inherit (lib) mkOption types;
  of = type: mkOption { inherit type; };
  submodule = options: types.submodule { inherit options; };

  # filesystem.nix
  filesystem = submodule {
    type = of (types.enum [ "filesystem" ]);
    format = of types.str;
    mountpoint = of types.str;
    mountOptions = mkOption {
      type = types.listOf types.str;
      default = [ "defaults" ];
    };
  };
  # luks.nix
  luks = submodule {
    type = of (types.enum [ "luks" ]);
    name = of types.str;
    passwordFile = of types.path;
    extraFormatArgs = of (types.listOf types.str);
    settings = of (types.attrsOf types.anything);
    postCreateHook = of types.lines;
    content = of filesystem;
  };
  isLuks = content: content.type or null == "luks";
  # gpt.nix
  partition = submodule {
    type = mkOption {
      type = types.strMatching "[A-Fa-f0-9]{4}";
      default = "8300";
    };
    size = of (types.strMatching "100%|[0-9]+[KMGTP]?");
    content = mkOption {
      type = types.nullOr (types.either (luks // { check = isLuks; }) filesystem);
      default = null;
    };
  };
  # disk.nix
  disk = submodule {
    type = of (types.enum [ "disk" ]);
    name = mkOption {
      type = types.str;
      default = "main";
    };
    device = of types.path;
    content = of (submodule {
      type = of (types.enum [ "gpt" ]);
      partitions = of (types.attrsOf partition);
    });
  };

  inherit (config.disko.devices.disk) main;
  inherit (main.content) partitions;
  names = builtins.filter (name: partitions.${name}.content != null) (builtins.attrNames partitions);
  byPartition =
    settings:
    lib.mkMerge (map (name: settings "/dev/disk/by-partlabel/disk-${main.name}-${name}" partitions.${name}.content) names);
  isBios = name: partitions.${name}.type == "EF02";
in
{
  options.disko.devices.disk = of (types.attrsOf disk);

  config.fileSystems = byPartition (
    device: outer:
    let
      content = if isLuks outer then outer.content else outer;
    in
    {
      ${content.mountpoint} = {
        device = if isLuks outer then "/dev/mapper/${outer.name}" else device;
        fsType = content.format;
        options = content.mountOptions;
      };
    }
  );
  config.boot.initrd.luks.devices = byPartition (
    device: content: lib.optionalAttrs (isLuks content) { ${content.name} = content.settings // { inherit device; }; }
  );
  config.boot.loader.grub.devices = lib.optional (builtins.any isBios (
    builtins.attrNames partitions
  )) main.device;
}
