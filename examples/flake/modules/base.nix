# Settings for every machine, so that NICO can still reach it after an activation.
{
  config,
  lib,
  node,
  pkgs,
  ...
}:
let
  isKey = line: line != "" && !lib.hasPrefix "#" line;
  keys = builtins.filter isKey (lib.splitString "\n" (builtins.readFile ../authorized_keys));
in
{
  # Machine names can contain dots, but host names cannot.
  networking.hostName = builtins.replaceStrings [ "." ] [ "-" ] node.name;
  # Without this, NixOS changes the running kernel's host name only at the next boot.
  boot.kernel.sysctl."kernel.hostname" = config.networking.hostName;
  # DHCP is the default. Set static addresses in hosts/.
  networking.useDHCP = lib.mkDefault true;

  # The hardware watchdog, if there is one, resets a machine that has frozen.
  systemd.settings.Manager.RuntimeWatchdogSec = lib.mkDefault "60s";

  services.openssh.enable = true;
  services.openssh.settings.PasswordAuthentication = false;

  # The public key for the Machine's `sshKeySecretRef`. Without it, NICO would be locked out and
  # the machine would roll back.
  users.users.root.openssh.authorizedKeys.keyFiles = [ ../authorized_keys ];

  nix.settings.experimental-features = [
    "nix-command"
    "flakes"
  ];
  # The operator copies closures as root.
  nix.settings.trusted-users = [ "root" ];

  assertions = [
    {
      assertion = keys != [ ];
      message = "authorized_keys has no key: add the public key of NICO's SSH key to it.";
    }
    {
      # hardware-configuration.nix has the disks but not the boot loader, which is easy to miss.
      assertion = config.boot.loader.grub.enable -> config.boot.loader.grub.mirroredBoots != [ ];
      message = "${node.name} has no boot loader: copy the `boot.loader` settings from its /etc/nixos/configuration.nix to hosts/${node.name}.nix.";
    }
  ];

  system.stateVersion = lib.mkDefault "26.11";
}
