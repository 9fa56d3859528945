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
  distribution = import ../distribution.nix;

  # A client certificate, for the API servers that refuse an anonymous readiness check.
  client =
    {
      k0s = "/var/lib/k0s/pki/admin";
      k3s = "/var/lib/rancher/k3s/server/tls/client-admin";
      rke2 = "/var/lib/rancher/rke2/server/tls/client-admin";
    }
    .${distribution} or null;

  # The service whose restart stops the API server. For kubeadm, node.sh hands the address over.
  server =
    {
      k0s = "k0scontroller";
      k3s = "k3s";
      rke2 = "rke2-server";
    }
    .${distribution} or null;
  handOver = "${pkgs.runtimeShell} ${./virtual-ip/hand-over.sh}";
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
      pkgs.iptables
      pkgs.keepalived
    ];
    # You can add INTERFACE and ROUTER_ID. See virtual-ip/keepalived.sh.
    environment = {
      VIRTUAL_IP = cluster.vip;
      CHECK = "${./virtual-ip/check.sh}";
      HAND_OVER = "${./virtual-ip/hand-over.sh}";
    }
    # RKE2's API server outlives its service, through which nodes join and `kubectl logs` works.
    // lib.optionalAttrs (distribution == "rke2") { SUPERVISOR_PORT = "9345"; }
    // lib.optionalAttrs (client != null) {
      API_CERTIFICATE = "${client}.crt";
      API_KEY = "${client}.key";
    };
    serviceConfig = {
      ExecStart = "${pkgs.runtimeShell} ${./virtual-ip/keepalived.sh}";
      ExecReload = handOver;
      ExecStop = handOver;
      Restart = "always";
      RestartSec = 2;
      RuntimeDirectory = "virtual-ip";
    };
  };

  systemd.services.${server} = { preStop = "systemctl reload virtual-ip || true"; };

  # VRRP is protocol 112.
  networking.firewall =
    if config.networking.nftables.enable then
      { extraInputRules = "meta l4proto 112 accept"; }
    else
      { extraCommands = "ip46tables -A nixos-fw -p 112 -j nixos-fw-accept"; };
}
