# Turns the `config` of the generated modules, evaluated with the fake nixpkgs, into the arguments of
# system.nix. `packages` has the sandbox's own k3s, RKE2 and k0s. A host has all other programs in /usr.
{
  lib,
  pkgs,
  config,
  packages,
  ...
}:
let
  lines = line: set: builtins.concatStringsSep "\n" (lib.mapAttrsToList line set);
  command =
    builtins.replaceStrings
      [ pkgs.runtimeShell "${pkgs.iproute2}/bin/" "${pkgs.k3s}" "${pkgs.rke2}" ]
      [ "/bin/sh" "" "${packages.k3s}" "${packages.rke2}" ];
  show = value: if builtins.isBool value then builtins.toJSON value else command (toString value);
  k0sAmong = list: lib.optional (builtins.any (it: lib.hasInfix "-k0s-" "${it}") list) packages.k0s;

  # As nixpkgs has it: nixos/modules/services/cluster/rancher/default.nix.
  rancher =
    program:
    let
      settings = config.services.${program};
      flag = name: value: lib.optional (value != null && value != "") "--${name} ${value}";
    in
    {
      wantedBy = [ "multi-user.target" ];
      serviceConfig = {
        Type = if settings.role == "server" then "notify" else "exec";
        KillMode = "process";
        Delegate = true;
        Restart = "always";
        RestartSec = "5s";
        LimitNOFILE = 1048576;
        TimeoutStartSec = 0;
        ExecStart = [
          "${packages.${program}}/bin/${program} ${settings.role}"
          (lib.optional (settings.clusterInit or false) "--cluster-init")
          (flag "server" settings.serverAddr)
          (flag "token-file" settings.tokenFile)
          (flag "config" settings.configPath)
          (flag "node-name" settings.nodeName)
          (flag "node-ip" settings.nodeIP)
          (map (flag "node-taint") settings.nodeTaint)
          settings.extraFlags
        ];
      };
    };

  # The services that can run on a host, with the settings that the fake nixpkgs does not derive.
  services = builtins.intersectAttrs config.systemd.services {
    k0scontroller = { };
    k0sworker = { };
    k3s = rancher "k3s";
    rke2-agent = rancher "rke2";
    rke2-server = rancher "rke2";
    virtual-ip = { };
  };

  script = key: text: lib.optionalString (text != "") "${key}=/bin/sh -e ${builtins.toFile key (command text)}";
  unit = service: {
    inherit (service) wantedBy;
    text = ''
      [Unit]
      X-Restart-Triggers=${builtins.hashString "sha256" (builtins.toJSON service.restartTriggers)}

      [Service]
      Environment=PATH=${toString (map (it: "${it}/bin:") (k0sAmong service.path))}/usr/sbin:/usr/bin:/sbin:/bin
      # Only the simulations read this. A real kubelet renews its Lease every 10 seconds.
      Environment=NICO_LEASE_RENEW_SECONDS=2
      ${lines (name: value: "Environment=${name}=${value}") service.environment}
      ${lines (name: value: "${name}=${show value}") service.serviceConfig}
      ${script "ExecStartPre" service.preStart}
      ${script "ExecStop" service.preStop}
    '';
  };
in
{
  packages = k0sAmong config.environment.systemPackages ++ lib.optional config.services.k3s.enable packages.k3s;
  units = builtins.listToAttrs (
    lib.mapAttrsToList (name: settings: {
      name = "${name}.service";
      value = unit (config.systemd.services.${name} // settings);
    }) services
  );
  etc = builtins.mapAttrs (_: it: if it.text != null then it.text else builtins.readFile it.source) config.environment.etc;
  activation = ''
    for user in ${toString (builtins.attrNames config.users.users)}; do
      grep -q "^$user:" /etc/passwd || echo "$user:x:$((900 + $(wc -l </etc/passwd))):900::/:/bin/false" >>/etc/passwd
    done
    ${lines (_: it: command (it.text or it)) config.system.activationScripts}
  '';
}
