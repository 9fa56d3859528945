# Additional flags for k3s on one node. `role` is "server" or "agent".
{ role, node }:
let
  settings = import ./settings.nix;
  passOn = option: map (flag: "--${option}=${builtins.substring 2 (builtins.stringLength flag) flag}");
in
passOn "kubelet-arg" settings.kubeletFlags
++ (if role == "server" then passOn "kube-apiserver-arg" settings.apiServerFlags else [ ])
