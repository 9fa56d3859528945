# A system in the shape of NixOS's toplevel: files for /etc, units among them, what activates them,
# and the program that switches to them.
{ platform }:
{
  name,
  hostName ? name,
  # Units of systemd by their file name, each with its `text` and, if it has any, the targets that
  # want it: `wantedBy`.
  units ? { },
  # Further files of /etc by their path, as texts. Those that start with `#!` are executable.
  etc ? { },
  # Packages whose programs are in /run/current-system/sw/bin.
  packages ? [ ],
  # Commands that the activation runs besides linking /etc.
  activation ? "",
  # Words that make the kernel another one.
  kernelParams ? [ ],
}:
let
  unitPath = unit: "units/${unit}";
  files = {
    "etc/hostname" = "${hostName}\n";
    activation = activation;
  }
  // builtins.listToAttrs (
    map (path: {
      name = "etc/${path}";
      value = etc.${path};
    }) (builtins.attrNames etc)
    ++ map (unit: {
      name = unitPath unit;
      value = units.${unit}.text;
    }) (builtins.attrNames units)
  );
  paths = builtins.attrNames files;
  wants = builtins.concatMap (
    unit: map (target: "${unitPath "${target}.wants"}/${unit}") (units.${unit}.wantedBy or [ ])
  ) (builtins.attrNames units);
in
derivation (
  {
    # With this label, the support of a system never ends.
    name = "nixos-system-${name}-99.11.20991101.sandbox";
    system = platform;
    inherit packages paths wants;
    activate = ./activate.sh;
    switch = ./switch-to-configuration.sh;
    # Whether these changed tells whether a reboot is needed.
    kernel = builtins.toFile "linux-sandbox" "the kernel is that of the machine below\n${toString kernelParams}";
    initrd = builtins.toFile "initrd-sandbox" "there is no initial ram disk\n";
    builder = "/bin/sh";
    PATH = "/usr/bin:/bin";
    args = [
      "-euc"
      ''
        mkdir -p "$out/bin" "$out/etc/systemd" "$out/units"
        number=0
        for path in $paths; do
          mkdir -p "$(dirname "$out/$path")"
          eval "printf %s \"\$file$number\"" >"$out/$path"
          number=$((number + 1))
        done
        find "$out/etc" -type f -exec awk 'FNR == 1 && /^#!/ { print FILENAME }' {} + | xargs -r chmod 555
        for package in $packages; do
          mkdir -p "$out/sw/bin"
          ln -s "$package"/bin/* "$out/sw/bin"
        done
        for path in $wants; do
          mkdir -p "$out/''${path%/*}"
          ln -s "../''${path##*/}" "$out/$path"
        done
        ln -s "$out/units" "$out/etc/systemd/system"
        for program in activate:activate bin/switch-to-configuration:switch; do
          eval "sed \"s|@system@|$out|\" \"\$''${program#*:}\"" >"$out/''${program%:*}"
          chmod 555 "$out/''${program%:*}"
        done
        ln -s "$kernel" "$out/kernel"
        ln -s "$initrd" "$out/initrd"
        ln -s "$kernel" "$out/kernel-modules"
        printf sandbox >"$out/nixos-version"
        printf 'systemd 2' >"$out/init-interface-version"
        printf %s "$system" >"$out/system"
      ''
    ];
  }
  // builtins.listToAttrs (
    builtins.genList (number: {
      name = "file${toString number}";
      value = files.${builtins.elemAt paths number};
    }) (builtins.length paths)
  )
)
// {
  # The options of NixOS that `nico plan --ref` compares.
  options = {
    systemd = { inherit units; };
    environment.systemPackages = packages;
    environment.etc = builtins.mapAttrs (target: text: {
      inherit target text;
      source = builtins.toFile "etc" (builtins.unsafeDiscardStringContext text);
    }) etc;
  };
}
