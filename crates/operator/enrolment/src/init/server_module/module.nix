# The machines that can run the NICO server. It starts only on the one to which `nico server move` has brought its data.
nico:
{ node, ... }:
{
  imports = [ nico.nixosModules.default ];
  services.nico-server = {
    enable = builtins.elem node.name [ ];
    onNode = true;
  };
}
