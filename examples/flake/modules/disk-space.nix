# Keeps /boot and /nix from filling up. Every rollout adds a generation of the system.
{
  config,
  lib,
  options,
  ...
}:
let
  # The number of generations in the boot menu. Each can have its own kernel and initrd in /boot.
  bootEntries = 5;

  limit = lib.mkDefault bootEntries;
  menus = import ./supported.nix options.boot.loader {
    generic-extlinux-compatible.configurationLimit = limit;
    grub.configurationLimit = limit;
    limine.maxGenerations = limit;
    refind.maxGenerations = limit;
    systemd-boot.configurationLimit = limit;
  };

  # A machine can set a higher limit, or null for none. Its boot menu must not list deleted
  # generations. The previous generation is always kept, because a rollback needs it.
  limitsOf = loader: menu: builtins.attrValues (builtins.intersectAttrs menu config.boot.loader.${loader});
  limits = builtins.concatLists (lib.mapAttrsToList limitsOf menus);
  generations = builtins.foldl' lib.max 2 limits;
in
{
  boot.loader = menus;

  # Runs every night. The running system, the booted system and a system that NICO has staged are
  # garbage collector roots, so they are kept.
  nix.gc.automatic = lib.mkDefault config.nix.enable;
  # Keeps the etcd members from all loading their disks at the same time.
  nix.gc.randomizedDelaySec = lib.mkDefault "2h";

  # Generations are deleted by count, because deleting by age sets no bound on their size.
  systemd.services.nix-gc = lib.mkIf (config.nix.gc.automatic && !builtins.elem null limits) {
    preStart = ''
      ${config.nix.package.out}/bin/nix-env --profile /nix/var/nix/profiles/system --delete-generations +${toString generations}
    '';
  };
}
