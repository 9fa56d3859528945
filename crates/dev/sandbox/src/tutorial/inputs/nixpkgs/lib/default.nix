# A stand-in for the part of nixpkgs' `lib` that our flakes use, with the same names. Stricter
# than the real one in nothing but what it does not have.
let
  inherit (builtins)
    attrNames
    concatMap
    elem
    filter
    head
    isAttrs
    isFunction
    isString
    mapAttrs
    replaceStrings
    stringLength
    substring
    ;

  optionals = condition: list: if condition then list else [ ];
  optional = condition: value: optionals condition [ value ];
  optionalAttrs = condition: set: if condition then set else { };
  optionalString = condition: text: if condition then text else "";
  unique = builtins.foldl' (found: value: found ++ optional (!elem value found) value) [ ];
  max = a: b: if a > b then a else b;
  mapAttrsToList = f: set: builtins.attrValues (mapAttrs f set);
  hasPrefix = prefix: text: substring 0 (stringLength prefix) text == prefix;
  hasInfix = part: text: replaceStrings [ part ] [ "" ] text != text;
  escapeShellArg = text: "'${replaceStrings [ "'" ] [ "'\\''" ] text}'";
  splitString = separator: text: filter isString (builtins.split "[${separator}]" text);

  mkIf = condition: content: {
    _type = "if";
    inherit condition content;
  };
  mkMerge = contents: {
    _type = "merge";
    inherit contents;
  };
  mkOverride = priority: content: {
    _type = "override";
    inherit priority content;
  };
  mkDefault = mkOverride 1000;
  mkForce = mkOverride 50;
  mkOptionDefault = mkOverride 1500;
  mkOption = attributes: attributes // { _type = "option"; };

  # Like the real one, this keeps the option declared: reading it throws, and defining it fails an assertion.
  mkRemovedOptionModule =
    path: advice:
    { options, ... }:
    let
      nest = names: value: if names == [ ] then value else { ${head names} = nest (builtins.tail names) value; };
    in
    {
      options = nest path (mkOption {
        type = types.anything;
        visible = false;
        apply = _: throw "The option `${show path}' can no longer be used since it's been removed. ${advice}";
      });
      config.assertions = [
        {
          assertion = !(builtins.foldl' (set: name: set.${name}) options path).isDefined;
          message = "The option definition `${show path}' no longer has any effect; please remove it. ${advice}";
        }
      ];
    };

  types = import ./types.nix { inherit lib; };

  show = path: builtins.concatStringsSep "." path;

  # The definitions of one option that count, without the conditions and priorities around them.
  discharge =
    definition:
    let
      inherit (definition) value;
      inner = content: discharge (definition // { value = content; });
      kind = if isAttrs value then value._type or null else null;
    in
    if kind == "if" then
      optionals value.condition (inner value.content)
    else if kind == "merge" then
      concatMap inner value.contents
    else if kind == "override" then
      map (found: found // { inherit (value) priority; }) (inner value.content)
    else
      [ ({ priority = 100; } // definition) ];

  mergeDefinitions =
    path: type: definitions:
    let
      found = concatMap discharge definitions;
      # The lower the number, the more it counts.
      first = head (builtins.sort (a: b: a.priority < b.priority) found);
      counting = filter (d: d.priority == first.priority) found;
      wrong = filter (d: !type.check d.value) counting;
    in
    {
      isDefined = found != [ ];
      highestPrio = if found == [ ] then 1500 else first.priority;
      definitions = map (d: d.value) counting;
      value =
        if wrong != [ ] then
          throw "A definition for option `${show path}' is not of type `${type.name}'. It is in ${(head wrong).file}."
        else
          type.merge path counting;
    };

  # The definitions of what is below a branch, by name, with the conditions pushed down to them.
  # A condition may look at other options, so nothing here asks whether it holds.
  below =
    definition:
    let
      inherit (definition) value;
      inner =
        wrap: content:
        map (found: mapAttrs (_: child: child // { value = wrap child.value; }) found) (
          below (definition // { value = content; })
        );
      kind = value._type or null;
    in
    if !isAttrs value then
      throw "${definition.file} gives a value where options with names belong."
    else if kind == "if" then
      inner (mkIf value.condition) value.content
    else if kind == "merge" then
      concatMap (inner (content: content)) value.contents
    else if kind == "override" then
      inner (mkOverride value.priority) value.content
    else
      [ (mapAttrs (_: child: definition // { value = child; }) value) ];

  # What `options`, a tree, have for values by `definitions`.
  evalOptions =
    path: options: definitions:
    let
      found = concatMap below definitions;
      unknown = concatMap (
        attributes:
        map (name: {
          inherit name;
          inherit (attributes.${name}) file;
        }) (filter (name: !(options ? ${name})) (attrNames attributes))
      ) found;
      evalOne =
        name: option:
        let
          here = path ++ [ name ];
          given = concatMap (attributes: optional (attributes ? ${name}) attributes.${name}) found;
          merged = mergeDefinitions here option.type given;
        in
        if (option._type or null) != "option" then
          evalOptions here option given
        else if option ? apply then
          option.apply merged.value
        else if merged.isDefined then
          merged.value
        else
          option.default
            or (throw "The option `${show here}' was accessed but has no value defined. Try setting the option.");
    in
    if unknown != [ ] then
      throw "The option `${
        show (path ++ [ (head unknown).name ])
      }' does not exist. It is set in ${(head unknown).file}."
    else
      mapAttrs evalOne options;

  # The `options` argument of a module: the declarations, and how each option is defined. Listing
  # the options does not evaluate any definition.
  describeOptions =
    path: options: definitions:
    mapAttrs (
      name: option:
      let
        here = path ++ [ name ];
        found = concatMap below definitions;
        given = concatMap (attributes: optional (attributes ? ${name}) attributes.${name}) found;
        merged = mergeDefinitions here option.type given;
      in
      if (option._type or null) != "option" then
        describeOptions here option given
      else
        option
        // {
          isDefined = merged.isDefined || option ? default;
          inherit (merged) definitions highestPrio;
        }
    ) options;

  # Two declarations of one option are a mistake of the stand-in.
  mergeOptions =
    a: b:
    a
    // mapAttrs (
      name: option:
      if !(a ? ${name}) then
        option
      else if option ? _type || a.${name} ? _type then
        throw "declared twice: ${name}"
      else
        mergeOptions a.${name} option
    ) b;

  evalModules =
    {
      modules,
      specialArgs ? { },
    }:
    let
      load =
        from: module:
        let
          file = if builtins.isPath module || isString module then toString module else from;
          content = if file == from then module else import module;
          body =
            if isFunction content then content (specialArgs // { inherit config lib options; }) else content;
          structured = body ? config || body ? options;
          rest = removeAttrs body [
            "config"
            "imports"
            "options"
          ];
        in
        if structured && rest != { } then
          throw "${file} has `config' or `options' and beside them ${toString (attrNames rest)}."
        else
          [
            {
              inherit file;
              value = if structured then body.config or { } else rest;
              options = body.options or { };
            }
          ]
          ++ concatMap (load file) (body.imports or [ ]);
      loaded = concatMap (load "the flake") modules;
      declared = builtins.foldl' mergeOptions { } (map (module: module.options) loaded);
      definitions = map (module: removeAttrs module [ "options" ]) loaded;
      options = describeOptions [ ] declared definitions;
      config = evalOptions [ ] declared definitions;
    in
    {
      inherit config options;
    };

  lib = {
    licenses.asl20.spdxId = "Apache-2.0";
    inherit
      escapeShellArg
      evalModules
      evalOptions
      hasInfix
      hasPrefix
      mapAttrsToList
      max
      mergeDefinitions
      mkDefault
      mkForce
      mkIf
      mkMerge
      mkOption
      mkOptionDefault
      mkOverride
      mkRemovedOptionModule
      optional
      optionalAttrs
      optionalString
      optionals
      splitString
      types
      unique
      ;
  };
in
lib
