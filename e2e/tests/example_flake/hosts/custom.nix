# A machine with NetworkManager, unfree packages and a longer boot menu.
{
  imports = [ ./default.nix ];
  boot.loader.grub.configurationLimit = 20;
  networking.networkmanager.enable = true;
  nixpkgs.config.allowUnfree = true;
}
