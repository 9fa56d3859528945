# A machine whose firewall uses nftables.
{
  imports = [ ./default.nix ];
  networking.nftables.enable = true;
}
