# Like nixpkgs' file of the same name.
{ lib, ... }:
{
  hardware.enableRedistributableFirmware = lib.mkDefault true;
}
