# Evaluates a group of outputs of `nixosConfigurations`, and returns a JSON list of `Entry` values.
supported: details: members: all:
let
  evaluate =
    { name, layout }:
    let
      system = all.${name} or (throw "the flake does not provide attribute 'nixosConfigurations.${name}'");
      inherit (system.config.system) build;
      # A flake can imitate a NixOS system, which then declares no options.
      supportedConfig = if system ? options then supported system.options system.config else system.config;
      derivation = build.toplevel.drvPath;
      disk_layout = if layout then build.diskoScript.drvPath or null else null;
      references = map builtins.unsafeDiscardOutputDependency (
        [ derivation ] ++ (if disk_layout == null then [ ] else [ disk_layout ])
      );
    in
    {
      evaluated = {
        inherit derivation disk_layout;
        details = details name (system // { config = supportedConfig; });
      };
      includes_layout = layout;
      holder = builtins.toFile "nico-evaluation" (toString references);
    };
in
builtins.toJSON (map evaluate members)
