//! The configuration that `talosctl gen config` makes, for the contract of each minor version.
//!
//! From `pkg/machinery/config/generate` and `contract.go`. [`legacy`] writes the `v1alpha1`
//! document, [`documents`] the others, into which Talos 1.14 has moved most of it.

mod documents;
mod input;
mod legacy;

use nico_yaml::{Node, Value};
use serde_json::Value as Json;

use crate::configuration::Configuration;
use crate::document::Document;
use crate::role::Role;

pub(crate) use input::{CONTROL_PLANE, DISCOVERY_SERVICE, audit_policy, host};
pub use input::{Cni, Input};

/// The configuration of a node before any patch.
///
/// A contract before 1.3 is taken for that. The contract of 1.15 is that of August 2026, when it was
/// equal to 1.14's; Talos has added documents to it since, which a node can do without. Later ones
/// are taken for it, as Talos runs every older contract.
pub fn generate(input: &Input, role: Role) -> Configuration {
    let roots = std::iter::once(legacy::document(input, role)).chain(documents::all(input, role));
    let document = |json: Json| {
        let mut root = Node::from_json(&json, None);
        // Null stands for a field that this contract or this input does not have.
        root.visit(&mut |node| {
            if let Value::Map(fields) = &mut node.value {
                fields.retain(|(_, value)| !value.is_null());
            }
        });
        Document::new(root)
    };
    Configuration::new(roots.map(document).collect())
}
