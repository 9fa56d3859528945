# Turns the `config` of `nico init --distribution kubeadm` into the arguments of system.nix. The units are those of node.nix,
# with the flags that the modules give to the kubelet and the API server. Other files and activation scripts are kept.
{
  lib,
  pkgs,
  config,
  specialArgs,
  ...
}:
let
  inherit (specialArgs) cluster node;
  text = file: if file.text != null then file.text else builtins.readFile file.source;
  etc = builtins.mapAttrs (_: text) config.environment.etc;
  scripts = lib.mapAttrsToList (_: it: it.text or it) config.system.activationScripts;

  member = import ./node.nix {
    inherit cluster node;
    role = if node.role == "server" then "control-plane" else "worker";
    settings = import ./settings.nix // {
      kubeletFlags = builtins.match ".*KUBELET_KUBEADM_ARGS(.*)" config.systemd.services.kubelet.serviceConfig.ExecStart;
      apiServerFlags = map (it: "--${it.name}=${it.value}") (
        (builtins.fromJSON etc."kubeadm/cluster.json").apiServer.extraArgs or [ ]
      );
    };
  };
  reset = {
    packages = [ ];
    units = { };
    etc = { };
    activation = "sh ${./leave.sh}";
  };
  parts = if config.systemd.services ? kubelet then member else reset;
in
parts
// {
  etc = removeAttrs etc [ "cni/net.d/10-flannel.conflist" ] // parts.etc;
  activation = builtins.replaceStrings [ pkgs.runtimeShell ] [ "/bin/sh" ] (
    builtins.concatStringsSep "\n" (scripts ++ [ parts.activation ])
  );
}
