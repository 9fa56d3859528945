# Returns what `nico preflight` checks in an output of nixosConfigurations: what it declares about booting, and the
# authorized keys of some users, or null if the system has no options for users.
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
in
{
  boot = declared config;
  keys = if config ? users then builtins.listToAttrs (map keysOf users) else null;
}
