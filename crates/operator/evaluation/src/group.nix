# Evaluates a group of outputs of `nixosConfigurations`, and returns a JSON list of `Entry` values.
details: members: all:
let
  evaluate =
    { name, layout }:
    let
      system = all.${name} or (throw "the flake does not provide attribute 'nixosConfigurations.${name}'");
      inherit (system.config.system) build;
      derivation = build.toplevel.drvPath;
      disk_layout = if layout then build.diskoScript.drvPath or null else null;
      references = map builtins.unsafeDiscardOutputDependency (
        [ derivation ] ++ (if disk_layout == null then [ ] else [ disk_layout ])
      );
    in
    {
      evaluated = {
        inherit derivation disk_layout;
        details = details name system;
      };
      includes_layout = layout;
      holder = builtins.toFile "nico-evaluation" (toString references);
    };
in
builtins.toJSON (map evaluate members)
