# The reset configuration for a machine that belongs to no cluster. It keeps SSH access and removes
# all cluster data.
{ config, pkgs, ... }:
{
  system.activationScripts.leaveCluster = {
    # Until the etc step has run, /etc/rancher still links to the previous system.
    deps = [ "etc" ];
    text = "${pkgs.runtimeShell} ${./leave-cluster.sh} ${pkgs.k3s}/bin/k3s-killall.sh";
  };

  assertions = [
    {
      assertion = !config.services.k3s.enable;
      message = "A machine that leaves its cluster loses the data of k3s, and so cannot run it: take services.k3s.enable out of hosts/.";
    }
  ];
}
