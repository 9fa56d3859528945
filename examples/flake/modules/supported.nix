# Leaves out the options that this release of NixOS lacks or has removed. This is a function, not a module.
#
# A removed option stays declared, and throws when it is set or read, so `?` and `or` do not notice it.
#
#   config = supported options { boot.loader.refind.maxGenerations = 5; };
#   (supported options config).boot.loader.refind.enable or false
#
# Do not use it for a setting that a machine depends on. That one should fail, with the advice of NixOS.
let
  # The declaration that `lib.mkRemovedOptionModule` makes. That of a renamed option has a description.
  isRemoved =
    option: option._type or null == "option" && option ? apply && !option ? description && option.visible or true == false;

  supported =
    options: settings:
    let
      declared = builtins.intersectAttrs options settings;
      removed = builtins.filter (name: isRemoved options.${name}) (builtins.attrNames declared);
    in
    # Stops at the value of an option, and at `lib.mkIf` and its like.
    if options ? _type || settings ? _type then
      settings
    else
      builtins.mapAttrs (name: supported options.${name}) (removeAttrs declared removed);
in
supported
