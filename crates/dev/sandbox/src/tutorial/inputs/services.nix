# Turns the services that a user has added into units. Those of the generated modules come from the sandbox's from-modules.nix.
{ lib, config }:
let
  generated = [
    "flannel"
    "k0scontroller"
    "k0sworker"
    "k3s"
    "kubeadm"
    "kubeadm-join"
    "kubelet"
    "nix-gc"
    "rke2-agent"
    "rke2-server"
    "virtual-ip"
  ];
  show = value: if builtins.isBool value then builtins.toJSON value else toString value;
  line = name: value: if builtins.isList value then builtins.concatStringsSep "" (map (line name) value) else "${name}=${show value}\n";
  lines = settings: builtins.concatStringsSep "" (lib.mapAttrsToList line settings);

  unit =
    name: service:
    let
      # The packages of the fake nixpkgs have no files.
      runnable =
        text:
        if lib.hasInfix "/nix/store/00000000000000000000000000000000-" text then
          throw "The sandbox cannot run the service ${name}, because its nixpkgs has no packages. Use a program in /usr/bin."
        else
          text;
      script = text: lib.optional (text != "") "/bin/sh -e ${builtins.toFile "script" (runnable text)}";
      derived = {
        ExecStart = script service.script;
        ExecStartPre = script service.preStart;
        ExecStop = script service.preStop;
      };
    in
    {
      name = "${name}.service";
      value = {
        inherit (service) wantedBy;
        text = runnable ''
          [Unit]
          ${lines {
            After = service.after;
            StartLimitIntervalSec = lib.optional (service.startLimitIntervalSec != null) service.startLimitIntervalSec;
            Wants = service.wants;
            X-Restart-Triggers = builtins.hashString "sha256" (builtins.toJSON service.restartTriggers);
          }}
          ${lines service.unitConfig}
          [Service]
          X-RestartIfChanged=${show service.restartIfChanged}
          ${line "Environment" (lib.mapAttrsToList (key: value: builtins.toJSON "${key}=${show value}") service.environment)}
          ${lines derived}
          ${lines service.serviceConfig}
        '';
      };
    };
in
builtins.listToAttrs (lib.mapAttrsToList unit (removeAttrs config.systemd.services generated))
