//! Typed values for rules: a value with its schema, and the metadata that every resource has.

use std::sync::LazyLock;

use serde_json::json;

use super::values::escape;
use crate::node::{Additional, Node};

/// The metadata that rules can look at.
static METADATA: LazyLock<Node> = LazyLock::new(|| {
    let text = json!({"type": "string"});
    Node::read(&json!({"type": "object", "properties": {"name": text, "generateName": text}}))
});
static TEXT: LazyLock<Node> = LazyLock::new(|| Node::read(&json!({"type": "string"})));

/// A value that a schema describes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Described<'a> {
    pub(super) node: &'a Node,
    is_resource: bool,
}

/// Values are told from each other by where their schemas stand, not by what these say.
impl PartialEq for Described<'_> {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self.node, other.node)
    }
}

impl<'a> Described<'a> {
    /// A value of `node`; `is_resource` is whether it has metadata of its own.
    pub(super) fn new(node: &'a Node, is_resource: bool) -> Self {
        Self {
            node,
            is_resource: is_resource || node.embedded_resource,
        }
    }

    /// A field, by its name as expressions write it.
    pub(super) fn field(self, name: &str) -> Option<Self> {
        let node = match name {
            "metadata" if self.is_resource => &*METADATA,
            "apiVersion" | "kind" if self.is_resource => &*TEXT,
            _ => {
                let mut properties = self.node.properties.iter();
                properties.find(|(property, _)| escape(property) == name)?.1
            }
        };
        Some(Self::new(node, false))
    }

    /// The items of a list, or the values of a map.
    pub(super) fn element(self) -> Option<Self> {
        let values = self.node.additional_properties.as_ref();
        let items = self.node.items.as_deref();
        let element = items.or_else(|| values.and_then(Additional::values))?;
        Some(Self::new(element, false))
    }
}
