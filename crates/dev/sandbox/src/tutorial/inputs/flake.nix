# A fake for the flakes of nixpkgs and disko. Modules are evaluated against the options in ./nixpkgs,
# and their settings for k3s, the virtual IP, SSH, /etc and the activation become a system for a sandbox
# host. The sandbox copies its own flake to ./sandbox.
{
  outputs =
    { self }:
    let
      platform = import ./sandbox/platform.nix;
      package = (import ./sandbox/package.nix { inherit platform; }).k3s "1.33.1+k3s1";

      # The sandbox host has the shell and keepalived in /usr, and its own k3s.
      pkgs = self.legacyPackages.${platform};
      command = builtins.replaceStrings [ pkgs.runtimeShell "${pkgs.k3s}" ] [ "/bin/sh" "${package}" ];

      # Runs the module's own script.
      virtualIP = service: {
        inherit (service) wantedBy;
        text =
          let
            inherit (service) environment serviceConfig;
            variables = map (name: "${name}=${environment.${name}}") (builtins.attrNames environment);
          in
          ''
            [Service]
            Environment=PATH=/usr/sbin:/usr/bin:/sbin:/bin ${toString variables}
            ExecStart=${command serviceConfig.ExecStart}
            ExecReload=${command serviceConfig.ExecReload}
            ExecStop=${command serviceConfig.ExecStop}
            Restart=${serviceConfig.Restart}
            RestartSec=${toString serviceConfig.RestartSec}
            RuntimeDirectory=${serviceConfig.RuntimeDirectory}
          '';
      };
      content = file: if file.text != null then file.text else builtins.readFile file.source;

      toplevel =
        config: arguments:
        let
          inherit (config.services) k3s;
          inherit (config.users.users.root.openssh.authorizedKeys) keyFiles;
          service = import ./sandbox/k3s.nix {
            inherit (arguments.specialArgs) cluster node;
            inherit (k3s) role;
            k3s = package;
            token = k3s.tokenFile;
          };
          # Among the module's flags is the virtual IP for the API server's certificate.
          withFlags =
            builtins.replaceStrings
              [ " --token-file" "[Service]\n" ]
              [ " ${toString k3s.extraFlags} --token-file" "[Service]\nExecStop=/bin/sh -c '${services.k3s.preStop}'\n" ];
          k3sUnits = builtins.mapAttrs (_: unit: unit // { text = withFlags unit.text; }) service.units;
          inherit (config.systemd) services;
          scripts = builtins.attrValues config.system.activationScripts;
        in
        import ./sandbox/system.nix { inherit platform; } {
          name = config.networking.hostName;
          units = (if k3s.enable then k3sUnits else { }) // {
            ${if services ? virtual-ip then "virtual-ip.service" else null} = virtualIP services.virtual-ip;
          };
          etc = builtins.mapAttrs (_: content) config.environment.etc // {
            ${if config.time.timeZone != null then "timezone" else null} = "${config.time.timeZone}\n";
          };
          # Like NixOS, this replaces the declared keys and leaves those in root's home directory.
          activation = ''
            install -D -m 0444 ${builtins.head keyFiles} /etc/ssh/authorized_keys.d/root
            ${builtins.concatStringsSep "\n" (map (script: command (script.text or script)) scripts)}
          '';
        };
    in
    {
      nixosModules.disko = ./disko.nix;
      legacyPackages.${platform} = import ./nixpkgs { system = platform; };
      lib.nixosSystem =
        arguments:
        let
          inherit (import ./nixpkgs/nixos/lib/eval-config.nix arguments) config;
          inherit (toplevel config arguments) options;
          withSource = name: file: config.environment.etc.${name} or { } // file;
        in
        {
          config = config // {
            systemd = config.systemd // options.systemd;
            environment = config.environment // {
              etc = builtins.mapAttrs withSource options.environment.etc;
            };
            system.build = {
              toplevel = builtins.seq config.system.build.toplevel (toplevel config arguments);
              ${if config ? disko then "diskoScript" else null} = builtins.deepSeq config.disko.devices package;
            };
          };
        };
    };
}
