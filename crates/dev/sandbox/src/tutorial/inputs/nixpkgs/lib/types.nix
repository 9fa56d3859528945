# Types of options, by nixpkgs' names.
{ lib }:
let
  inherit (builtins)
    all
    attrNames
    concatMap
    elem
    head
    isAttrs
    isBool
    isInt
    isList
    isString
    match
    substring
    ;

  one =
    path: definitions:
    let
      first = head definitions;
      other = builtins.filter (definition: definition.value != first.value) (
        builtins.tail definitions
      );
    in
    if other == [ ] then
      first.value
    else
      throw "The option `${builtins.concatStringsSep "." path}' has conflicting definition values, in ${first.file} and in ${(head other).file}.";

  type = name: check: {
    inherit name check;
    merge = one;
  };

  isPath =
    value:
    builtins.isPath value
    || (isString value || isAttrs value && value ? outPath) && substring 0 1 "${value}" == "/";
in
rec {
  bool = type "boolean" isBool;
  int = type "signed integer" isInt;
  port = type "16 bit unsigned integer" (value: isInt value && value >= 0 && value < 65536);
  str = type "string" isString;
  nonEmptyStr = type "non-empty string" (value: isString value && match "[[:space:]]*" value == null);
  path = type "absolute path" isPath;
  package = type "package" (value: isAttrs value && value ? outPath);
  anything = type "anything" (_: true);
  strMatching =
    pattern:
    type "string matching the pattern ${pattern}" (
      value: isString value && match pattern value != null
    );
  enum = values: type "one of ${builtins.toJSON values}" (value: elem value values);

  lines = str // {
    merge =
      _: definitions: builtins.concatStringsSep "\n" (map (definition: definition.value) definitions);
  };

  either =
    a: b:
    type "${a.name} or ${b.name}" (value: a.check value || b.check value)
    // {
      merge =
        path: definitions:
        (if all (definition: a.check definition.value) definitions then a else b).merge path definitions;
    };
  nullOr = inner: either (type "null" (value: value == null)) inner;

  listOf = inner: {
    name = "list of ${inner.name}";
    check = isList;
    merge =
      path: definitions:
      let
        element = definition: value: [ (definition // { inherit value; }) ];
        merged = definition: value: (lib.mergeDefinitions path inner (element definition value)).value;
      in
      concatMap (definition: map (merged definition) definition.value) definitions;
  };

  attrsOf = inner: {
    name = "attribute set of ${inner.name}";
    check = isAttrs;
    merge =
      path: definitions:
      let
        names = concatMap (definition: attrNames definition.value) definitions;
        given =
          name:
          concatMap (
            definition:
            lib.optional (definition.value ? ${name}) {
              inherit (definition) file;
              value = definition.value.${name};
            }
          ) definitions;
        merged = name: lib.mergeDefinitions (path ++ [ name ]) inner (given name);
      in
      builtins.listToAttrs (
        map (name: {
          inherit name;
          inherit (merged name) value;
        }) (builtins.filter (name: (merged name).isDefined) names)
      );
  };

  submodule =
    { options }:
    {
      name = "submodule";
      check = isAttrs;
      merge = path: definitions: lib.evalOptions path options definitions;
    };
}
