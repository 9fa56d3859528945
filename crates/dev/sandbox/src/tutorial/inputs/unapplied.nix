# Deals with the settings that a sandbox host cannot apply, so that none is ignored silently. Returns those that describe the
# hardware and the boot, which the system records in a file. Throws for any other that the generated flake does not have.
{
  lib,
  config,
  options,
}:
let
  inherit (builtins) any concatMap filter;

  applied = [
    "_module"
    "assertions"
    "boot.kernelParams"
    "environment.etc"
    "networking.hostName"
    "nixpkgs"
    "services.k3s"
    "services.nico-server"
    "services.rke2"
    "system.activationScripts"
    "system.build"
    "systemd.services"
    "systemd.units"
    "time.timeZone"
    "users"
    "warnings"
  ];
  recorded = [
    "boot.extraModulePackages"
    "boot.initrd"
    "boot.kernelModules"
    "boot.loader"
    "disko"
    "fileSystems"
    "hardware"
    "networking.useDHCP"
    "swapDevices"
    "system.stateVersion"
    "systemd.network.links"
  ];
  # A pattern for the value of each other option that the generated flake sets, or for its elements or names.
  generated = {
    "boot.kernel.sysctl" = "kernel.hostname|net.ipv[46].conf.all.forwarding";
    "documentation.nixos.enable" = "false";
    "environment.systemPackages" = "/opt/nico|.*-(clevis|cri-tools|etcd|k0s-.*|kubernetes)";
    "networking.dhcpcd.denyInterfaces" = podInterfaces;
    "networking.firewall.allowedTCPPorts" = "179|2379|2380|6443|648[03]|8132|9099|9345|9443|10250";
    "networking.firewall.allowedUDPPorts" = "67|69|4011|8472";
    "networking.firewall.extraCommands" = "(ip(46)?tables -A nixos-fw -p (4|112) -j nixos-fw-accept\n?)*";
    "networking.firewall.trustedInterfaces" = podInterfaces;
    "networking.networkmanager.unmanaged" = "interface-name:(${podInterfaces})";
    "nix.gc.automatic" = "true";
    "nix.gc.randomizedDelaySec" = "2h";
    "nix.settings.experimental-features" = "nix-command|flakes";
    "nix.settings.trusted-users" = "root";
    "services.openssh.enable" = "true";
    "services.openssh.settings.PasswordAuthentication" = "false";
    "systemd.settings.Manager.RuntimeWatchdogSec" = "60s";
    "virtualisation.containerd.enable" = "true";
    "virtualisation.containerd.settings" = "plugins";
  };
  podInterfaces = "(cali|cilium|cni|flannel|kube|lxc|veth|vxlan).*";

  definedBelow =
    prefix: options: values:
    concatMap (
      name:
      let
        option = options.${name};
      in
      if !option ? _type then
        definedBelow "${prefix}${name}." option values.${name}
      else
        lib.optional (!isIn applied (prefix + name) && option.definitions != [ ]) {
          name = prefix + name;
          value = values.${name};
        }
    ) (builtins.attrNames options);
  isIn = list: path: any (it: lib.hasPrefix "${it}." "${path}.") list;
  settings = builtins.partition (it: isIn recorded it.name) (definedBelow "" options config);

  items =
    value:
    if builtins.isList value then
      map toString value
    else if builtins.isAttrs value then
      builtins.attrNames value
    else
      [ (if builtins.isString value then value else builtins.toJSON value) ];
  unknown = concatMap (
    { name, value }:
    map (item: "${name} (${item})") (filter (item: builtins.match generated.${name} or "" item == null) (items value))
  ) settings.wrong;
in
if unknown == [ ] then
  builtins.listToAttrs settings.right
else
  throw "The sandbox cannot apply ${builtins.concatStringsSep ", " unknown}, because its hosts do not run NixOS. Try a file in environment.etc, or a systemd service."
