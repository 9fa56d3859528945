# A NixOS module that runs `nico server`, as deploy/nico-server.service does elsewhere.
{
  config,
  lib,
  options,
  pkgs,
  utils,
  ...
}:
let
  inherit (lib) mkOption types;
  cfg = config.services.nico-server;
  data = "/var/lib/nico/server";
  inherit (import ../../examples/flake/modules/supported.nix options config) services;
  isServer = name: services.${name}.enable or false && services.${name}.role == "server";
  hasApiServer = isServer "k3s" || isServer "rke2";

  extraArgs = toString cfg.extraArgs;
  opensNetboot = cfg.openFirewall && lib.hasInfix "--netboot" extraArgs;
  givenBootPort = builtins.match ".*--boot-port[ =]([0-9]+).*" extraArgs;
  bootPort = if givenBootPort == null then 6480 else builtins.fromJSON (builtins.head givenBootPort);
in
{
  options.services.nico-server = {
    enable = mkOption {
      type = types.bool;
      default = false;
      description = "Whether to run the NICO server: the API server, the operator and the web UI.";
    };
    package = mkOption {
      type = types.package;
      description = "The package that provides `bin/nico`.";
    };
    onNode = mkOption {
      type = types.bool;
      default = false;
      description = "Whether the host is a node that this server manages. The server then avoids the ports of Kubernetes, opens its own, and starts only once `nico server move` has brought its data.";
    };
    port = mkOption {
      type = types.port;
      default = if cfg.onNode || hasApiServer then 6483 else 6443;
      defaultText = "6483 with `onNode` or beside a server of k3s or RKE2, and otherwise 6443";
      description = "Port of the API server and the web UI.";
    };
    openFirewall = mkOption {
      type = types.bool;
      default = cfg.onNode;
      defaultText = "the value of `onNode`";
      description = "Whether to open the port in the firewall, and with `--netboot` those of network boot.";
    };
    ageKeyFile = mkOption {
      type = types.nullOr types.str;
      default = null;
      example = "/run/secrets/nico-age-key";
      description = "File with the age key that encrypts the data directory and the backups. It must not be in the Nix store.";
    };
    extraArgs = mkOption {
      type = types.listOf types.str;
      default = [ ];
      example = [ "--advertise-name=nico.lan" ];
      description = "Additional arguments for `nico server`.";
    };
  };

  config = lib.mkIf cfg.enable {
    environment.systemPackages = [ cfg.package ];
    networking.firewall.allowedTCPPorts = lib.optional cfg.openFirewall cfg.port ++ lib.optional opensNetboot bootPort;
    networking.firewall.allowedUDPPorts = lib.optionals opensNetboot [
      67
      69
      4011
    ];

    systemd.services.nico-server = {
      description = "NICO server";
      wantedBy = [ "multi-user.target" ];
      wants = [ "network-online.target" ];
      after = [ "network-online.target" ];
      startLimitIntervalSec = 0;
      unitConfig = lib.optionalAttrs cfg.onNode {
        ConditionPathExists = [
          "|${data}/objects"
          "|${data}/arrival.jsonl"
        ];
      };
      path = [
        config.nix.package
        # Git LFS starts SSH through the `sh` in the PATH.
        pkgs.bash
        pkgs.git
        pkgs.git-lfs
        pkgs.gnupg
        pkgs.openssh
        pkgs.zstd
      ];
      # The defaults are also those of programs in a node's network, such as kube-router.
      environment = lib.optionalAttrs cfg.onNode {
        METRICS_PORT = lib.mkDefault "6484";
        HEALTH_CHECK_PORT = lib.mkDefault "6485";
      };
      serviceConfig = {
        Type = "exec";
        ExecStart = utils.escapeSystemdExecArgs (
          [
            "${cfg.package}/bin/nico"
            "server"
            "--no-login-link"
            "--listen=0.0.0.0:${toString cfg.port}"
          ]
          ++ lib.optional (cfg.ageKeyFile != null) "--age-key-file=${cfg.ageKeyFile}"
          ++ cfg.extraArgs
        );
        Restart = "always";
        RestartSec = 5;
        # The server has moved to another host.
        RestartPreventExitStatus = 4;
        SuccessExitStatus = 4;
        KillMode = "mixed";
        TimeoutStopSec = "1h";
        OOMPolicy = "continue";
        LimitNOFILE = 65536;
        NoNewPrivileges = true;
        PrivateTmp = true;
        ProtectSystem = "full";
      }
      # Evaluations and builds are part of this unit, and must not starve etcd.
      // lib.optionalAttrs cfg.onNode {
        CPUWeight = 20;
        IOWeight = 20;
      };
    };
  };
}
