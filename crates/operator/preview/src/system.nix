# Returns what a preview compares in an output of nixosConfigurations. Nothing here builds a derivation.
_: system:
let
  inherit (system) config;
  # An option that the system itself does not use may throw.
  optional = value: if (builtins.tryEval (builtins.deepSeq value true)).success then value else null;
  path = value: optional (if value == null then null else "${value}");
  files = builtins.filter (file: file.enable or true) (builtins.attrValues (config.environment.etc or { }));
  # The text of a file that a derivation writes is taken from that derivation.
  textOf =
    file:
    if file.text or null != null then
      file.text
    else if builtins.isPath file.source && builtins.pathExists file.source then
      builtins.readFile file.source
    else
      null;
  configPaths = builtins.filter builtins.isPath [
    (config.services.k3s.configPath or null)
    (config.services.rke2.configPath or null)
  ];
  configures = file: builtins.match ".*(k3s|rke2|k0s|kubeadm).*[.](ya?ml|json|env)" file.target or "" != null;
  # NixOS joins /etc/tmpfiles.d from packages. The names of its own tell which file they have.
  tmpfiles = builtins.groupBy (
    package:
    if package.name or "" == "nixos-tmpfiles.d" then
      "tmpfiles.d/00-nixos.conf"
    else if builtins.match ".*[.]conf" package.name or "" != null then
      "tmpfiles.d/${package.name}"
    else
      "tmpfiles.d"
  ) (config.systemd.tmpfiles.packages or [ ]);
  unit = _: unit: {
    enable = unit.enable or true;
    text = unit.text or null;
    # A unit that is given as a file has no text.
    file = if unit.text or null == null then path (unit.unit or null) else null;
    wantedBy = unit.wantedBy or [ ] ++ unit.upheldBy or [ ];
    requiredBy = unit.requiredBy or [ ];
  };
in
{
  path = "${config.system.build.toplevel}";
  # As in differences.sh of the operator.
  parts = {
    sw = path (config.system.path or null);
    firmware = path (config.hardware.firmware or null);
    activation = builtins.hashString "sha256" (
      toString (
        builtins.split "/[a-z0-9]{32}-(etc|etc-lowerdir|etc-metadata[.]erofs|system-path|users-groups[.]json)([^A-Za-z0-9._-])" (
          config.system.activationScripts.script or ""
        )
      )
    );
  };
  programs = map (package: "${package}") (config.environment.systemPackages or [ ]);
  boot = {
    kernel = path (config.boot.kernelPackages.kernel or null);
    kernelVersion = optional (config.boot.kernelPackages.kernel.version or null);
    initrd = if config.boot.initrd.enable or true then path (config.system.build.initialRamdisk or null) else null;
    modules = path (config.system.modulesTree or null);
    parameters = config.boot.kernelParams or [ ];
    initInterface = config.systemd.package.interfaceVersion or null;
    inhibitors = config.system.switch.inhibitors or { };
  };
  systemd = {
    package = path (config.systemd.package or null);
    packages = map (package: "${package}") (config.systemd.packages or [ ]);
    # The list of the units that NixOS takes from systemd is not an option, but the script that links them has it.
    script = optional (config.environment.etc."systemd/system".source.buildCommand or null);
    defaultUnit = config.systemd.defaultUnit or "multi-user.target";
    units = if config ? systemd.units then builtins.mapAttrs unit config.systemd.units else null;
    fstab = config.environment.etc.fstab.text or null;
  };
  texts = builtins.listToAttrs (
    builtins.filter (file: file.value != null) (
      map (file: {
        name = "/etc/${file.target}";
        value = textOf file;
      }) (builtins.filter configures files)
      ++ map (source: {
        name = builtins.unsafeDiscardStringContext "${source}";
        value = textOf { inherit source; };
      }) configPaths
      ++ map
        (name: {
          name = "/var/lib/rancher/${name}/agent/etc/containerd/config.toml.tmpl";
          value = optional (config.services.${name}.containerdConfigTemplate or null);
        })
        [
          "k3s"
          "rke2"
        ]
    )
  );
  etc = builtins.listToAttrs (
    map (file: {
      name = file.target;
      value = "${file.source} ${file.mode or ""} ${file.user or ""} ${file.group or ""}";
    }) (builtins.filter (file: file ? target && file ? source) files)
  ) // builtins.mapAttrs (_: toString) tmpfiles;
}
