# The reset configuration for a machine that belongs to no cluster. It keeps SSH access and removes
# all cluster data.
{ config, pkgs, ... }:
{
  system.activationScripts.leaveCluster = {
    # Until the etc step has run, /etc/rancher still links to the previous system.
    deps = [ "etc" ];
    text = ''
      PATH="$PATH:${pkgs.iproute2}/bin:${pkgs.iptables}/bin" \
        ${pkgs.runtimeShell} ${./leave-cluster.sh} ${pkgs.k3s}/bin/k3s-killall.sh
    '';
  };

  assertions = [
    {
      assertion = !config.services.k3s.enable;
      message = "The reset configuration deletes k3s' data, so it cannot run k3s: remove services.k3s.enable from hosts/.";
    }
  ];
}
