//! Schematics of the Image Factory, and their ids.

use std::fmt;

use nico_yaml as yaml;
use nico_yaml::{Error, Node, Value, scalar};
use sha2::{Digest, Sha256};

/// The customization of an image: extensions, kernel arguments, overlay.
#[derive(Clone, PartialEq, Eq)]
pub struct Schematic(Node);

/// The type of a field.
enum Type {
    Text,
    Number,
    Flag,
    Bootloader,
    Free,
    List(&'static Type),
    /// Fields in the order in which they are written. Empty ones are left out, unless their name
    /// ends with `!`.
    Fields(&'static [(&'static str, Type)]),
}

/// As in `pkg/schematic` of siderolabs/image-factory.
const SCHEMATIC: Type = Type::Fields(&[
    ("owner", Type::Text),
    ("overlay", OVERLAY),
    ("customization!", CUSTOMIZATION),
]);
const OVERLAY: Type = Type::Fields(&[
    ("image!", Type::Text),
    ("name!", Type::Text),
    ("options", Type::Free),
]);
const CUSTOMIZATION: Type = Type::Fields(&[
    ("embeddedMachineConfiguration", Type::Text),
    ("extraKernelArgs", Type::List(&Type::Text)),
    (
        "meta",
        Type::List(&Type::Fields(&[
            ("key!", Type::Number),
            ("value!", Type::Text),
        ])),
    ),
    (
        "systemExtensions",
        Type::Fields(&[("officialExtensions", Type::List(&Type::Text))]),
    ),
    ("bootloader", Type::Bootloader),
    (
        "secureboot",
        Type::Fields(&[
            ("enrollKeys", Type::Text),
            ("includeWellKnownCertificates", Type::Flag),
        ]),
    ),
    ("diskImage", Type::Fields(&[("sectorSize", Type::Number)])),
]);
const EXTENSIONS: &str = "customization.systemExtensions.officialExtensions";

impl Schematic {
    /// Reads a schematic. An unknown field is an error, since the id would be wrong.
    pub fn parse(text: &str, file: &str) -> Result<Self, Error> {
        Self::from_documents(yaml::read(text, file, 1)?)
    }

    /// As [`Self::parse`], for documents that have been read.
    pub fn from_documents(documents: Vec<Node>) -> Result<Self, Error> {
        let mut documents = documents.into_iter();
        let first = documents.next().unwrap_or_default();
        match documents.next() {
            Some(second) => {
                Err(second.error("a schematic must be a single document; remove this one"))
            }
            None => arranged(&first, &SCHEMATIC, "schematic").map(Self),
        }
    }

    /// A schematic with these official extensions, in this order, and nothing else.
    pub fn with_extensions(extensions: &[&str]) -> Self {
        let mut root = Node::map();
        *root.entry("customization") = Node::map();
        if !extensions.is_empty() {
            let names = extensions.iter().copied().map(Node::from).collect();
            root.entry_at(EXTENSIONS).value = Value::List(names);
        }
        Self(root)
    }

    /// The id that an Image Factory gives it, once it has been sent there.
    pub fn id(&self) -> String {
        sha256(&self.to_yaml())
    }

    /// The official extensions, such as `siderolabs/iscsi-tools`.
    pub fn extensions(&self) -> Vec<String> {
        let names = self.0.items_at(EXTENSIONS).iter().filter_map(Node::text);
        names.map(str::to_owned).collect()
    }

    /// The text of which the id is the hash.
    pub fn to_yaml(&self) -> String {
        yaml::write(&self.0)
    }
}

impl Default for Schematic {
    fn default() -> Self {
        Self::with_extensions(&[])
    }
}

impl fmt::Debug for Schematic {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Schematic({})", self.id())
    }
}

/// The SHA-256 of a text, in hexadecimal.
pub(crate) fn sha256(text: &str) -> String {
    hex::encode(Sha256::digest(text))
}

fn arranged(node: &Node, expected: &Type, path: &str) -> Result<Node, Error> {
    let wrong = |what: &str| node.error(format!("{path} must be {what}"));
    let text = |zero| node.text().or(node.is_null().then_some(zero));
    let value = match expected {
        Type::Text => Value::Text(text("").ok_or_else(|| wrong("a string"))?.to_owned()),
        Type::Number => {
            let number = text("0").and_then(scalar::integer);
            Value::Number(number.ok_or_else(|| wrong("a number"))?.to_string())
        }
        Type::Flag => {
            let flag =
                text("false").and_then(|text| scalar::boolean(text).or(scalar::old_boolean(text)));
            Value::Bool(flag.ok_or_else(|| wrong("true or false"))?)
        }
        Type::Bootloader => match text("none").map(str::to_ascii_lowercase).as_deref() {
            Some("none") => Value::Null,
            Some(name @ ("dual-boot" | "sd-boot" | "grub")) => Value::Text(name.to_owned()),
            _ => return Err(wrong("none, dual-boot, sd-boot or grub")),
        },
        Type::Free => {
            let mut node = node.clone();
            node.resolve();
            node.sort();
            node.value
        }
        Type::List(item) if node.is_list() || node.is_null() => {
            let items = node.items().iter().map(|node| arranged(node, item, path));
            Value::List(items.collect::<Result<_, _>>()?)
        }
        Type::List(_) => return Err(wrong("a list")),
        Type::Fields(fields) if node.is_map() || node.is_null() => {
            arranged_fields(node, fields, path)?
        }
        Type::Fields(_) => return Err(wrong("a map")),
    };
    Ok(value.into())
}

fn arranged_fields(node: &Node, fields: &[(&str, Type)], path: &str) -> Result<Value, Error> {
    let names: Vec<&str> = fields
        .iter()
        .map(|(name, _)| name.trim_end_matches('!'))
        .collect();
    if let Some((key, value)) = node
        .fields()
        .iter()
        .find(|(key, _)| !names.contains(&key.as_str()))
    {
        let known = names.join(", ");
        return Err(value.error(format!(
            "{path} has no field {key:?}; valid fields: {known}"
        )));
    }
    let mut result = Vec::new();
    for (name, (marked, expected)) in names.iter().zip(fields) {
        let absent = Node::default();
        let value = arranged(
            node.get(name).unwrap_or(&absent),
            expected,
            &format!("{path}.{name}"),
        )?;
        let is_zero = match expected {
            Type::Number | Type::Flag => matches!(value.text(), Some("0" | "false")),
            Type::Fields(_) => value.children().iter().all(|child| child.is_empty()),
            _ => value.is_empty(),
        };
        if !is_zero || marked.ends_with('!') {
            result.push(((*name).to_owned(), value));
        }
    }
    Ok(Value::Map(result))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Schematic, Error> {
        Schematic::parse(text, "schematic.yaml")
    }

    #[test]
    fn ids_are_those_that_the_image_factory_publishes() {
        let plain = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba";
        assert_eq!(Schematic::default().id(), plain);
        for text in [
            "",
            "customization:",
            "overlay: {}\ncustomization: {systemExtensions: {officialExtensions: []}, bootloader: none}",
        ] {
            assert_eq!(parse(text).unwrap().id(), plain);
        }
        let names = ["siderolabs/iscsi-tools", "siderolabs/util-linux-tools"];
        let text =
            format!("customization: {{systemExtensions: {{officialExtensions: {names:?}}}}}");
        let storage = parse(&text).unwrap();
        assert_eq!(
            storage.id(),
            "613e1592b2da41ae5e265e8789429f22e121aab91cb4deb6bc3c0b6262961245"
        );
        assert_eq!(storage, Schematic::with_extensions(&names));
        assert_eq!(storage.extensions(), names);
    }

    #[test]
    fn the_order_of_fields_does_not_count() {
        let text =
            "customization: {}\noverlay: {name: rpi_generic, image: siderolabs/sbc-raspberrypi}";
        // The id in Talos' guide to the Raspberry Pi.
        let id = "ee21ef4a5ef808a9b7484cc0dda0f25075021691c8c09a276591eedb638ea1f9";
        assert_eq!(parse(text).unwrap().id(), id);
    }

    #[test]
    fn an_unknown_field_is_refused_with_its_line() {
        let error = parse("customization:\n  extraKernelArgs: []\n  extensions: [a]").unwrap_err();
        let expected = "schematic.yaml:3: schematic.customization has no field \"extensions\"";
        assert!(error.to_string().starts_with(expected), "{error}");
    }
}
