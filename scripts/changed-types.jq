# Takes rustdoc's JSON for two versions of a crate, and prints the fields, functions and constants whose types differ.
# cargo-semver-checks does not compare those. A type is identified by its name, so that it can move to another module.

def without_locations: walk(if type == "object" and has("id") then del(.id) | .path |= sub(".*::"; "") else . end);

def members: .inner | (.struct, .enum, .variant, .impl, .trait) | objects | select(.trait == null)
  | (.impls, .variants, .items, (.kind | objects | .plain.fields, .struct.fields, .tuple)) | arrays[] | numbers;

def signature: .inner | .struct_field // .constant.type // .assoc_const.type // .type_alias.type
  // (.function | objects | [.header.is_async, .sig.output, .sig.inputs[][1]]);

def signatures($index; $parents): ($parents + [.name | strings]) as $path
  | {name: ($path | join("::")), type: (signature | without_locations)},
    ($index[members | tostring] | objects | signatures($index; $path));

map(.index as $index | [$index[] | .inner.module.items[]?, .inner.use.id | numbers] | unique
  | map($index[tostring] | objects | signatures($index; [])))
| (.[1] | INDEX(.name)) as $names
| (.[0] - .[1])[] | select($names[.name]) | "  type_changed: \(.name)"
