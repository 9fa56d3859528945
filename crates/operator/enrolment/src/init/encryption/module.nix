# Encrypts the root partition of disk.nix with LUKS2. Clevis unlocks it at each boot, without NICO.
#
# The disk is bound once, when it is installed. See "Encrypt disks" in NICO's manual before you
# change `tang`, and never add or remove this module for a machine that is installed.
{
  cluster,
  config,
  disko,
  lib,
  pkgs,
  ...
}@arguments:
let
  # Any one of these servers unlocks the disk. Without one, the machine's TPM does.
  tang = [ ];

  usesTang = tang != [ ];
  # Without Secure Boot, PCRs would protect nothing, and each update would change them.
  binding =
    if usesTang then
      "sss ${
        lib.escapeShellArg (
          builtins.toJSON {
            t = 1;
            pins = { inherit tang; };
          }
        )
      }"
    else
      "tpm2 '{}'";

  ownAddresses = map (it: it.ip or null) (cluster.controlPlane ++ cluster.workers) ++ [
    (cluster.vip or null)
  ];
  addressOf = url: builtins.match "http://[[]?([0-9.]+|[0-9a-f]*:[0-9a-f]*:[0-9a-f:]+)]?(:[0-9]+)?(/.*)?" url;
  isOutside = url: addressOf url == null || !builtins.elem (builtins.head (addressOf url)) ownAddresses;

  plain = (import ./disk.nix arguments).disko.devices.disk.main.content;
  root = plain.partitions.root // {
    content = {
      type = "luks";
      name = "root";
      # NICO puts the machine's recovery passphrase there, in the installer's memory.
      passwordFile = "/run/nico-disk-key";
      extraFormatArgs = [ "--type luks2" ];
      settings.allowDiscards = true;
      # With -y instead of -f, Clevis would trust any Tang server.
      postCreateHook = ''
        PATH=${pkgs.clevis}/bin:${pkgs.curl}/bin:$PATH clevis luks bind -f -k "$passwordFile" -d "$device" ${binding}
      '';
      inherit (plain.partitions.root) content;
    };
  };
in
{
  disko.devices.disk.main.content = lib.mkForce (
    plain // { partitions = plain.partitions // { inherit root; }; }
  );

  boot.initrd.clevisLuksAskpass = {
    enable = true;
    useTang = usesTang;
  };
  # The initrd gets the addresses of the system, and the same names for its interfaces.
  boot.initrd.network = lib.mkIf usesTang {
    enable = true;
    flushBeforeStage2 = true;
  };
  boot.initrd.systemd.network.links = lib.mkIf usesTang (
    builtins.mapAttrs (_: it: { inherit (it) matchConfig linkConfig; }) config.systemd.network.links
  );

  # NICO checks these before it erases the disk, and tests the unlock with Clevis before each reboot.
  system.build.diskEncryption = { inherit tang; };
  environment.systemPackages = [ pkgs.clevis ];

  assertions = map (it: {
    assertion = isOutside it.url;
    message = "Tang at ${it.url} is part of this cluster, which could then not start after a power cut.";
  }) tang;
}
