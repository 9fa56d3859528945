# Evaluates an output of nixosConfigurations and returns the authorized keys of a user, or null if the system
# has no options for users.
user: name: outputs:
let
  inherit (outputs.${name}) config;
  authorized = config.users.users.${user}.openssh.authorizedKeys or { };
  keys = authorized.keys or [ ] ++ map builtins.readFile (authorized.keyFiles or [ ]);
in
builtins.seq config.system.build.toplevel.drvPath (
  if config ? users then builtins.concatStringsSep "\n" keys else null
)
