# Turns the `config` of `nico init --distribution kubeadm` into the arguments of system.nix. The units are those of node.nix,
# with the flags that the modules give to the kubelet and the API server. Other `settings` of kubeadm are refused. Other files and
# activation scripts are kept.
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

  document = name: builtins.fromJSON etc."kubeadm/${name}.json";
  except = name: known: builtins.attrNames (removeAttrs (document name) ([ "apiVersion" "kind" ] ++ known));
  unapplied =
    except "patches/kubeletconfiguration+merge" [ "authentication" "failSwapOn" "registerWithTaints" ]
    ++ except "cluster" [ "apiServer" "certificatesDir" "clusterName" "controlPlaneEndpoint" "kubernetesVersion" "networking" ]
    ++ except "proxy" [ ];

  member = import ./node.nix {
    inherit cluster node;
    role = if node.role == "server" then "control-plane" else "worker";
    settings = import ./settings.nix // {
      kubeletFlags = builtins.match ".*KUBELET_KUBEADM_ARGS(.*)" config.systemd.services.kubelet.serviceConfig.ExecStart;
      apiServerFlags = map (it: "--${it.name}=${it.value}") ((document "cluster").apiServer.extraArgs or [ ]);
    };
  };
  reset = {
    packages = [ ];
    units = { };
    etc = { };
    activation = "sh ${./leave.sh}";
  };
  parts =
    if !config.systemd.services ? kubelet then
      reset
    else if unapplied != [ ] then
      throw "The sandbox cannot apply ${toString unapplied} in the settings of kubeadm. Try cluster.apiServer.extraArgs."
    else
      member;
in
parts
// {
  etc = removeAttrs etc [ "cni/net.d/10-flannel.conflist" ] // parts.etc;
  activation = builtins.replaceStrings [ pkgs.runtimeShell ] [ "/bin/sh" ] (
    builtins.concatStringsSep "\n" (scripts ++ [ parts.activation ])
  );
}
