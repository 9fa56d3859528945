//! One document of a configuration or a patch, and its identity.

use nico_yaml::{Error, Node};

use crate::path::Path;
use crate::schema::{self, Shape};

/// The name of the document with `machine` and `cluster`, which has no kind.
pub(crate) const LEGACY: &str = "v1alpha1";

/// A document whose scalars have the types of their fields.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Document {
    pub(crate) root: Node,
}

impl Document {
    /// Checks that Talos could tell which document this is.
    pub(crate) fn read(root: Node) -> Result<Self, Error> {
        if !root.is_map() {
            return Err(root.error("a document must be a map with `machine`, `cluster` or `kind`"));
        }
        if root.get("sops").is_some() {
            return Err(root.error("the document is still encrypted with SOPS"));
        }
        match (root.text_at("kind"), root.text_at("apiVersion")) {
            (Some(kind), None) => {
                Err(root.error(format!("{kind} is missing `apiVersion: v1alpha1`")))
            }
            (Some(kind), Some(version)) if version != LEGACY => Err(root.error(format!(
                "{kind} with apiVersion {version} is not a Talos document; Talos uses apiVersion \
                 v1alpha1"
            ))),
            (Some(_), Some(_)) => Ok(Self::new(root)),
            (None, Some(_)) => Err(root.error("the document has an apiVersion, but no `kind`")),
            (None, None) => check_sections(&root).map(|()| Self::new(root)),
        }
    }

    pub(crate) fn new(root: Node) -> Self {
        let mut document = Self { root };
        let path = document.path();
        for (key, value) in document.root.fields_mut() {
            schema::assign_types(value, &path.child(key), Shape::Fields);
        }
        document
    }

    pub(crate) fn kind(&self) -> &str {
        self.root.text_at("kind").unwrap_or(LEGACY)
    }

    pub(crate) fn is_legacy(&self) -> bool {
        self.kind() == LEGACY
    }

    /// `v1alpha1`, `HostnameConfig` or `LinkConfig/eth0`. No two documents of a configuration share it.
    pub(crate) fn name(&self) -> String {
        match self.root.text_at("name") {
            Some(name) => format!("{}/{name}", self.kind()),
            None => self.kind().to_owned(),
        }
    }

    /// The path of its root.
    pub(crate) fn path(&self) -> Path {
        if self.is_legacy() {
            Path::default()
        } else {
            Path::default().child(&self.name())
        }
    }

    /// Refuses a second document of the same name, as Talos does.
    pub(crate) fn check_is_new<'a>(
        &self,
        mut earlier: impl Iterator<Item = &'a Self>,
    ) -> Result<(), Error> {
        let name = self.name();
        if earlier.any(|other| other.name() == name) {
            return Err(self.root.error(format!(
                "duplicate {name} document; merge the two, or put each in its own file"
            )));
        }
        Ok(())
    }
}

fn check_sections(root: &Node) -> Result<(), Error> {
    for (section, known) in schema::SECTIONS {
        let Some(node) = (if section.is_empty() {
            Some(root)
        } else {
            root.at(section)
        }) else {
            continue;
        };
        if !node.is_map() {
            return Err(node.error(format!("{section} must be a map")));
        }
        for (key, value) in node.fields() {
            if key == "$patch" || crate::path::is_among(key, known) {
                continue;
            }
            let mut names = known.split_ascii_whitespace();
            let start = key.to_ascii_lowercase();
            let hint = match names.find(|name| name.to_ascii_lowercase().starts_with(&start)) {
                Some(name) => format!("; did you mean {name}?"),
                None if section.is_empty() => {
                    "; a document has `machine` and `cluster`, or `apiVersion` and `kind`"
                        .to_owned()
                }
                None => String::new(),
            };
            let field = crate::path::labelled(section, key);
            return Err(value.error(format!("Talos has no field {field}{hint}")));
        }
    }
    Ok(())
}
