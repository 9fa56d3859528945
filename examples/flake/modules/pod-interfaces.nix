# Keeps the host's network services away from the interfaces of Pods and CNI plugins. dhcpcd, for
# example, would give each of them an address and a route in 169.254.0.0/16.
{
  config,
  lib,
  options,
  ...
}:
let
  interfaces = [
    "cali*"
    "cilium_*"
    "cni*"
    "flannel*"
    "kube-*"
    "lxc????????????"
    "lxc_health"
    "veth*"
    "vxlan.calico"
  ];
in
{
  networking = import ./supported.nix options.networking {
    dhcpcd.denyInterfaces = interfaces;
    networkmanager.unmanaged = map (name: "interface-name:${name}") interfaces;
  };

  # systemd-networkd uses the first file that matches an interface, so this one sorts early.
  systemd.network.networks."05-pod-interfaces" = lib.mkIf config.systemd.network.enable {
    matchConfig.Name = toString interfaces;
    linkConfig.Unmanaged = true;
  };
}
