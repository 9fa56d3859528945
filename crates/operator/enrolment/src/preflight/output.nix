# Returns what `nico preflight` checks in an output of nixosConfigurations: what it declares about booting, the disks
# of its layout, and the authorized keys of some users, or null if the system has no options for users.
declared: users: _: system:
let
  inherit (system) config;
  keysOf =
    user:
    let
      authorized = config.users.users.${user}.openssh.authorizedKeys or { };
      keys = authorized.keys or [ ] ++ map builtins.readFile (authorized.keyFiles or [ ]);
    in
    {
      name = user;
      value = builtins.concatStringsSep "\n" keys;
    };
  devices = map (disk: disk.device) (builtins.attrValues (config.disko.devices.disk or { }));
in
{
  boot = declared config;
  disks = if (builtins.tryEval (builtins.deepSeq devices null)).success then devices else [ ];
  keys = if config ? users then builtins.listToAttrs (map keysOf users) else null;
}
