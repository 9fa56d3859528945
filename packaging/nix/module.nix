# A NixOS module that runs `nico server`, as deploy/nico-server.service does elsewhere.
{
  config,
  lib,
  pkgs,
  utils,
  ...
}:
let
  inherit (lib) mkOption types;
  cfg = config.services.nico-server;
  data = "/var/lib/nico/server";
  isServer = name: config.services.${name}.enable or false && config.services.${name}.role == "server";
  hasApiServer = isServer "k3s" || isServer "rke2";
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
      description = "Whether to open the port in the firewall.";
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
    networking.firewall.allowedTCPPorts = lib.optional cfg.openFirewall cfg.port;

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
        pkgs.git
        pkgs.git-lfs
        pkgs.gnupg
        pkgs.nixos-anywhere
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
      };
    };
  };
}
