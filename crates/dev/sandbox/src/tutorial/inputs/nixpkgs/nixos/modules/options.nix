# The options of NixOS that the example uses, and those that hardware-configuration.nix sets, with
# their types. Each is under the file of nixpkgs that declares it, below nixos/modules. Where the
# example begins to use another option, look there for its type and add it here.
{
  config,
  lib,
  options,
  pkgs,
  ...
}:
let
  inherit (lib) mkOption types;
  of = type: mkOption { inherit type; };
  withDefault = type: default: mkOption { inherit type default; };
  flag = withDefault types.bool false;
  set = type: withDefault (types.attrsOf type) { };
  list = type: withDefault (types.listOf type) [ ];
  maybe = type: withDefault (types.nullOr type) null;
  submodule = options: types.submodule { inherit options; };
  hostName = types.strMatching "|[[:alnum:]]([[:alnum:]_-]{0,61}[[:alnum:]])?";
  atom = types.either types.bool (types.either types.int types.str);
  # The type of `pkgs.formats.toml`, without lists.
  toml = types.either atom (types.attrsOf toml) // {
    name = "TOML value";
  };

  networkdFiles = set (submodule {
    linkConfig = set atom;
    matchConfig = set atom;
  });

  # services/cluster/rancher/default.nix
  rancher = {
    enable = flag;
    role = withDefault (types.enum [
      "server"
      "agent"
    ]) "server";
    configPath = maybe types.path;
    extraFlags = withDefault (types.either types.str (types.listOf types.str)) [ ];
    nodeIP = maybe types.str;
    nodeName = maybe types.str;
    nodeTaint = withDefault (types.listOf types.str) [ ];
    serverAddr = withDefault types.str "";
    token = withDefault types.str "";
    tokenFile = maybe types.path;
  };
in
{
  options = {
    # misc/assertions.nix
    assertions = list (submodule {
      assertion = of types.bool;
      message = of types.str;
    });
    warnings = list types.str;

    # misc/nixpkgs.nix
    nixpkgs.hostPlatform = of types.str;
    nixpkgs.buildPlatform = maybe types.str;
    nixpkgs.config = set types.anything;
    nixpkgs.crossSystem = maybe types.anything;
    nixpkgs.localSystem = maybe types.anything;
    nixpkgs.overlays = list types.anything;
    nixpkgs.pkgs = of types.anything;
    nixpkgs.system = of types.str;
    _module.args = set types.anything;

    # misc/documentation.nix
    documentation.nixos.enable = withDefault types.bool true;

    # config/locale.nix
    time.timeZone = maybe types.str;

    # misc/version.nix
    system.stateVersion = of types.str;

    # system/build.nix
    system.build = set types.anything;

    # system/activation/activation-script.nix
    system.activationScripts = set (
      types.either types.str (submodule {
        deps = list types.str;
        text = of types.lines;
        supportsDryActivation = flag;
      })
    );

    # system/etc/etc.nix
    environment.etc = set (submodule {
      text = maybe types.lines;
      source = maybe types.path;
      mode = withDefault types.str "symlink";
    });

    # config/system-path.nix
    environment.systemPackages = list types.package;

    # config/sysctl.nix
    boot.kernel.sysctl = set (types.nullOr atom);

    # config/nix.nix
    nix.settings.experimental-features = list types.str;
    nix.settings.trusted-users = list types.str;

    # config/nix.nix, services/misc/nix-gc.nix
    nix.enable = withDefault types.bool true;
    nix.package = withDefault types.package pkgs.nix;
    nix.gc.automatic = flag;
    nix.gc.randomizedDelaySec = withDefault types.str "0";

    # services/networking/dhcpcd.nix, services/networking/networkmanager.nix
    networking.dhcpcd.denyInterfaces = list types.str;
    networking.networkmanager.enable = flag;
    networking.networkmanager.unmanaged = list types.str;

    # system/boot/networkd.nix
    systemd.network.enable = flag;
    systemd.network.networks = networkdFiles;
    systemd.network.links = networkdFiles;
    boot.initrd.systemd.network.links = networkdFiles;

    # system/boot/{clevis-luks-askpass,initrd-network,luksroot}.nix
    boot.initrd.clevisLuksAskpass.enable = flag;
    boot.initrd.clevisLuksAskpass.useTang = flag;
    boot.initrd.network.enable = flag;
    boot.initrd.network.flushBeforeStage2 = flag;
    boot.initrd.luks.devices = set (submodule {
      allowDiscards = flag;
      device = of types.str;
    });

    # config/swap.nix
    swapDevices = list (submodule { device = of types.nonEmptyStr; });

    # tasks/filesystems.nix
    fileSystems = set (submodule {
      device = maybe types.nonEmptyStr;
      fsType = withDefault types.nonEmptyStr "auto";
      options = list types.nonEmptyStr;
    });

    # tasks/network-interfaces.nix
    networking.hostName = withDefault hostName "nixos";
    networking.useDHCP = withDefault types.bool true;

    # services/networking/firewall.nix
    networking.firewall.allowedTCPPorts = list types.port;
    networking.firewall.allowedUDPPorts = list types.port;
    networking.firewall.trustedInterfaces = list types.str;

    # services/networking/{firewall-iptables,firewall-nftables,nftables}.nix
    networking.firewall.extraCommands = withDefault types.lines "";
    networking.firewall.extraInputRules = withDefault types.lines "";
    networking.nftables.enable = flag;

    # services/networking/ssh/sshd.nix
    services.openssh.enable = flag;
    services.openssh.settings.PasswordAuthentication = withDefault (types.nullOr types.bool) true;

    # config/users-groups.nix, services/networking/ssh/sshd.nix
    users.groups = set (submodule { });
    users.users = set (submodule {
      group = withDefault types.str "";
      isSystemUser = flag;
      openssh.authorizedKeys.keys = list types.str;
      openssh.authorizedKeys.keyFiles = list types.path;
    });

    # services/cluster/rancher/{k3s,rke2}.nix
    services.k3s = rancher // {
      clusterInit = flag;
    };
    services.rke2 = rancher;

    # virtualisation/containerd.nix
    virtualisation.containerd.enable = flag;
    virtualisation.containerd.settings = set toml;

    # system/boot/systemd.nix
    systemd.settings.Manager.RuntimeWatchdogSec = maybe types.str;
    systemd.services = set (submodule {
      after = list types.str;
      description = withDefault types.str "";
      environment = set (types.nullOr (types.either types.str types.path));
      path = list (types.either types.package types.str);
      preStart = withDefault types.lines "";
      preStop = withDefault types.lines "";
      restartIfChanged = withDefault types.bool true;
      restartTriggers = list types.anything;
      script = withDefault types.lines "";
      serviceConfig = set types.anything;
      startLimitIntervalSec = maybe types.int;
      unitConfig = set types.anything;
      wantedBy = list types.str;
      wants = list types.str;
    });
    systemd.units = set (submodule { text = of types.str; });

    # system/boot/kernel.nix
    boot.initrd.availableKernelModules = list types.str;
    boot.initrd.kernelModules = list types.str;
    boot.kernelModules = list types.str;
    boot.kernelParams = list types.str;
    boot.extraModulePackages = list types.package;

    # system/boot/loader/efi.nix
    boot.loader.efi.canTouchEfiVariables = flag;
    boot.loader.efi.efiSysMountPoint = withDefault types.str "/boot";

    # system/boot/loader/systemd-boot/systemd-boot.nix
    boot.loader.systemd-boot.enable = flag;
    boot.loader.systemd-boot.configurationLimit = maybe types.int;

    # system/boot/loader/{generic-extlinux-compatible,limine}
    boot.loader.generic-extlinux-compatible.enable = flag;
    boot.loader.generic-extlinux-compatible.configurationLimit = withDefault types.int 20;
    boot.loader.limine.maxGenerations = maybe types.int;

    # system/boot/loader/grub/grub.nix
    boot.loader.grub = {
      enable = withDefault types.bool true;
      configurationLimit = withDefault types.int 100;
      extraInstallCommands = withDefault types.str "";
      device = withDefault types.str "";
      devices = list types.str;
      efiInstallAsRemovable = flag;
      efiSupport = flag;
      mirroredBoots = list (submodule {
        path = of types.str;
        devices = list types.str;
      });
    };

    # hardware/all-firmware.nix, hardware/cpu/intel-microcode.nix, hardware/cpu/amd-microcode.nix
    hardware.enableRedistributableFirmware = flag;
    hardware.cpu.intel.updateMicrocode = flag;
    hardware.cpu.amd.updateMicrocode = flag;
  };

  # What these modules make of each other's options, as far as it decides whether a machine starts.
  config =
    let
      inherit (config.boot.loader) efi grub systemd-boot;
      inherit (config.services) k3s rke2;
    in
    {
      _module.args.pkgs = import ../.. {
        inherit (config.nixpkgs) config overlays;
        system =
          config.nixpkgs.${if options.nixpkgs.hostPlatform.isDefined then "hostPlatform" else "system"};
      };

      # Every option of the module becomes an argument in the unit: what differs restarts k3s.
      systemd.services = {
        k3s = lib.mkIf k3s.enable { serviceConfig.ExecStart = builtins.toJSON k3s; };
        "rke2-${rke2.role}" = lib.mkIf rke2.enable { serviceConfig.ExecStart = builtins.toJSON rke2; };
      };

      # Not in systemd's syntax, but it changes whenever the service does.
      systemd.units = builtins.listToAttrs (
        lib.mapAttrsToList (name: service: {
          name = "${name}.service";
          value.text = builtins.toJSON service;
        }) config.systemd.services
      );

      boot.loader.grub = {
        enable = lib.mkIf systemd-boot.enable (lib.mkDefault false);
        devices = lib.mkIf (grub.device != "") [ grub.device ];
        mirroredBoots = lib.mkIf (grub.devices != [ ]) [
          {
            path = "/boot";
            inherit (grub) devices;
          }
        ];
      };

      assertions = [
        {
          assertion = config.networking.nftables.enable -> config.networking.firewall.extraCommands == "";
          message = "extraCommands is incompatible with the nftables based firewall";
        }
        {
          assertion = config.fileSystems ? "/";
          message = "The ‘fileSystems’ option does not specify your root file system.";
        }
        {
          assertion = grub.enable -> grub.mirroredBoots != [ ];
          message = "You must set the option ‘boot.loader.grub.devices’ to make the system bootable.";
        }
        {
          assertion = grub.efiInstallAsRemovable -> grub.efiSupport && !efi.canTouchEfiVariables;
          message = "boot.loader.grub.efiInstallAsRemovable needs efiSupport and excludes canTouchEfiVariables.";
        }
        {
          assertion = k3s.enable && k3s.role == "agent" -> !k3s.clusterInit;
          message = "k3s: clusterInit must be false if role is 'agent'";
        }
        {
          assertion =
            k3s.enable && k3s.role == "agent"
            -> k3s.configPath != null || k3s.serverAddr != "" && k3s.tokenFile != null;
          message = "k3s: serverAddr and tokenFile, or configPath, should be set if role is 'agent'";
        }
      ];
    };
}
