# Evaluates an output of nixosConfigurations, and gives the authorized keys of a user; null where the system
# has no such options.
user: name: outputs:
let
  inherit (outputs.${name}) config;
  authorized = config.users.users.${user}.openssh.authorizedKeys or { };
  keys = authorized.keys or [ ] ++ map builtins.readFile (authorized.keyFiles or [ ]);
in
builtins.seq config.system.build.toplevel.drvPath (
  if config ? users then builtins.concatStringsSep "\n" keys else null
)
