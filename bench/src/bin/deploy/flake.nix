# Systems with a closure of 400 paths and 300 MB. Its 250 packages are slices of this machine's own binaries.
{
  outputs =
    { self }:
    let
      settings = builtins.fromJSON (builtins.readFile ./settings.json);
      make =
        name: script:
        derivation {
          inherit name;
          inherit (settings) release;
          system = import ./platform.nix;
          builder = "/bin/sh";
          PATH = "/usr/bin:/bin";
          args = [ "-euc" script ];
        };
      binaries = make "binaries" "find /usr/bin /usr/sbin /usr/lib -type f | xargs -d '\\n' cat 2>/dev/null | head -c 300MB >$out";
      package = n: make "package-${n}" "mkdir $out; dd if=${binaries} bs=1200kB skip=${n} count=1 status=none | split -b 100kB - $out/";
      generated = n: make "generated-${n}" "echo ${package n} >$out";
      several = count: item: toString (builtins.genList (n: item (toString n)) count);
      closure = make "closure" "echo ${several 250 package} ${several 150 generated} >$out";
      systems = builtins.mapAttrs (
        name: _:
        import ./system.nix { platform = import ./platform.nix; } {
          inherit name;
          etc.closure = "${closure}";
          etc.motd = settings.motd;
        }
      ) settings.hosts;
    in
    {
      inherit systems;
      nixosConfigurations = builtins.mapAttrs (_: toplevel: { config.system.build = { inherit toplevel; }; }) systems;

      colmenaHive = rec {
        __schema = "v0.5";
        metaConfig.allowApplyAll = true;
        nodes = systems;
        evalSelectedDrvPaths = _: builtins.mapAttrs (_: it: it.drvPath) systems;
        deploymentConfigSelected = _: deploymentConfig;
        deploymentConfig = builtins.mapAttrs (name: _: {
          targetHost = name;
          targetUser = "root";
          allowLocalDeployment = false;
          buildOnTarget = false;
          replaceUnknownProfiles = true;
          privilegeEscalationCommand = [ ];
          sshOptions = [ ];
          tags = [ ];
          keys = { };
        }) systems;
      };
    };
}
