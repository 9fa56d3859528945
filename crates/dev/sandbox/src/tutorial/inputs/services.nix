# Turns the services that a user has added into units. Those of the generated modules come from the sandbox's from-modules.nix.
{
  lib,
  config,
  platform,
}:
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

  # The programs in /usr/bin that stand for a package. NixOS adds those of `everyUnit` to each `path`.
  programs = {
    bash = "bash sh";
    curl = "curl";
    git = "git git-receive-pack git-upload-pack";
    git-lfs = "git-lfs";
    gnupg = "gpg gpg-agent gpgconf";
    nix = "nix nix-build nix-collect-garbage nix-env nix-instantiate nix-store";
    openssh = "scp ssh ssh-add ssh-agent ssh-copy-id ssh-keygen ssh-keyscan";
    zstd = "zstd";
  };
  everyUnit = ''
    basename cat chmod chown cp cut date df dirname du echo env false head id install ln ls mkdir mktemp mv nice printf readlink rm
    sha256sum sleep sort stat sync tail tee test timeout touch tr true uname uniq wc find xargs grep sed journalctl systemctl systemd-run
  '';
  pathOf =
    name: service:
    derivation {
      name = "path-of-${name}";
      system = platform;
      builder = "/bin/sh";
      args = [
        "-ec"
        "/bin/mkdir $out; for name in $names; do /bin/ln -s /usr/bin/$name $out; done"
      ];
      names = [
        everyUnit
      ]
      ++ map (
        package:
        programs.${builtins.substring 33 99 (baseNameOf "${package}")}
          or (throw "The sandbox cannot run the service ${name}, because it lacks the programs of ${package}.")
      ) service.path;
    };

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
          ${lib.optionalString (service.path != [ ]) "Environment=PATH=${pathOf name service}"}
          ${line "Environment" (lib.mapAttrsToList (key: value: builtins.toJSON "${key}=${show value}") service.environment)}
          ${lines derived}
          ${lines service.serviceConfig}
        '';
      };
    };
in
builtins.listToAttrs (lib.mapAttrsToList unit (removeAttrs config.systemd.services generated))
