# The removed options that NICO has used, or that are close to those it uses.
{ lib, ... }:
let
  removed = advice: map (path: lib.mkRemovedOptionModule (lib.splitString "." path) advice);
in
{
  imports =
    # NixOS 26.11
    removed "Scripted initrd has been removed." [
      "boot.initrd.extraFiles"
      "boot.initrd.luks.reusePassphrases"
      "boot.initrd.systemd.enable"
      "boot.initrd.verbose"
    ]
    ++ removed "Set `boot.kernelParams` instead." [ "boot.vesa" ]
    # NixOS 27.05
    ++ removed "rEFInd has been removed." [ "boot.loader.refind" ];
}
