# Holds the cluster's endpoint on a control plane node whose API server is ready, if the
# KubernetesCluster sets `controlPlaneEndpoint.virtualIP`. The nodes must share a subnet with the
# address. They find each other by multicast, so a change of members restarts nothing.
{
  config,
  lib,
  pkgs,
  cluster,
  node,
  ...
}:
let
  # A client certificate, for the API servers that refuse an anonymous readiness check.
  client =
    {
      k0s = "/var/lib/k0s/pki/admin";
      k3s = "/var/lib/rancher/k3s/server/tls/client-admin";
      rke2 = "/var/lib/rancher/rke2/server/tls/client-admin";
    }
    .${import ../distribution.nix} or null;
in
lib.mkIf (cluster.virtualIP or false && node.role == "server") {
  # This is not `services.keepalived`, which needs the name of the interface at build time.
  systemd.services.virtual-ip = {
    description = "Virtual IP of the Kubernetes API";
    wantedBy = [ "multi-user.target" ];
    wants = [ "network-online.target" ];
    after = [ "network-online.target" ];
    path = [
      pkgs.bash
      pkgs.curl
      pkgs.iproute2
      pkgs.keepalived
    ];
    # You can add INTERFACE and ROUTER_ID. See virtual-ip/keepalived.sh.
    environment = {
      VIRTUAL_IP = cluster.vip;
      CHECK = "${./virtual-ip/check.sh}";
    }
    // lib.optionalAttrs (client != null) {
      API_CERTIFICATE = "${client}.crt";
      API_KEY = "${client}.key";
    };
    serviceConfig = {
      ExecStart = "${pkgs.runtimeShell} ${./virtual-ip/keepalived.sh}";
      Restart = "always";
      RestartSec = 2;
      RuntimeDirectory = "virtual-ip";
    };
  };

  # VRRP is protocol 112.
  networking.firewall =
    if config.networking.nftables.enable then
      { extraInputRules = "meta l4proto 112 accept"; }
    else
      { extraCommands = "ip46tables -A nixos-fw -p 112 -j nixos-fw-accept"; };
}
