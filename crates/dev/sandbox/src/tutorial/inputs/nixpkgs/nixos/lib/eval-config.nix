# A stand-in for nixpkgs' file of the same name, which `lib.nixosSystem` calls. It knows the options
# in ../modules/options.nix and no others, and builds nothing.
{
  modules,
  lib ? import ../../lib,
  specialArgs ? { },
  system ? null,
}:
let
  evaluated = lib.evalModules {
    modules = [
      ../modules/options.nix
      ../modules/removed.nix
      { nixpkgs.system = lib.mkIf (system != null) (lib.mkDefault system); }
    ]
    ++ modules;
    specialArgs = {
      modulesPath = toString ../modules;
      inherit (config._module.args) pkgs;
      utils.escapeSystemdExecArgs = arguments: toString (map builtins.toJSON arguments);
    }
    // specialArgs;
  };
  inherit (evaluated) config;

  failed = builtins.filter (one: !one.assertion) config.assertions;
  messages = builtins.concatStringsSep "\n" (map (one: "- ${one.message}") failed);
  # Only a removed option has an `apply` here.
  valuesOf =
    options: values:
    if !options ? _type then
      builtins.mapAttrs (name: option: valuesOf option values.${name}) options
    else if options ? apply then
      null
    else
      values;
  # Some options under `nixpkgs` have no default. Computing `pkgs` checks the others.
  toplevel =
    if failed != [ ] then
      throw "Failed assertions:\n${messages}"
    else
      builtins.deepSeq (valuesOf (removeAttrs evaluated.options [ "nixpkgs" ]) config) {
        drvPath = "/nix/store/00000000000000000000000000000000-system.drv";
      };
in
{
  inherit (evaluated) options;
  inherit (config._module.args) pkgs;
  config = config // {
    system = config.system // {
      build = config.system.build // { inherit toplevel; };
    };
  };
}
