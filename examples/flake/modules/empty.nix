# The reset configuration for a machine that belongs to no cluster. It keeps SSH access and removes
# all cluster data.
{ config, options, pkgs, ... }:
{
  system.activationScripts.leaveCluster = {
    # Until the etc step has run, files in /etc still link to the previous system.
    deps = [ "etc" ];
    text =
      let
        distribution = import ../distribution.nix;
        # k0s and kubeadm have no such script.
        killall = {
          k3s = "${pkgs.k3s}/bin/k3s-killall.sh";
          rke2 = "${pkgs.rke2}/bin/rke2-killall.sh";
        };
      in
      ''
        PATH="$PATH:${pkgs.iproute2}/bin:${pkgs.iptables}/bin:${pkgs.procps}/bin" \
          DISTRIBUTION=${distribution} ${pkgs.runtimeShell} ${./leave-cluster.sh} ${killall.${distribution} or ""}
      '';
  };

  assertions = with import ./supported.nix options config; [
    {
      assertion = !(services.k3s.enable or false);
      message = "The reset configuration deletes k3s' data, so it cannot run k3s: remove services.k3s.enable from hosts/.";
    }
    {
      assertion = !(services.rke2.enable or false);
      message = "The reset configuration deletes RKE2's data, so it cannot run RKE2: remove services.rke2.enable from hosts/.";
    }
    {
      assertion = import ../distribution.nix == "kubeadm" -> !(virtualisation.containerd.enable or false);
      message = "The reset configuration deletes containerd's data, so it cannot run containerd: remove virtualisation.containerd.enable from hosts/.";
    }
  ];
}
