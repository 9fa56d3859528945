//! The content of one resource.

use serde_json::Value;

use crate::talos::model::{Boot, Machine, World};

/// A resource.
pub(crate) struct Item {
    pub id: String,
    pub yaml: String,
    pub proto: Vec<u8>,
    pub version: Option<u64>,
    /// `yaml` is a string that holds YAML, which an annotation tells talosctl.
    pub is_quoted: bool,
}

pub(super) fn item(id: impl Into<String>, spec: &Value) -> Item {
    let options = serde_saphyr::ser_options! { prefer_block_scalars: false };
    Item {
        id: id.into(),
        // JSON is YAML, too.
        yaml: serde_saphyr::to_string_with_options(spec, options)
            .unwrap_or_else(|_| spec.to_string()),
        proto: Vec::new(),
        version: None,
        is_quoted: false,
    }
}

/// The machine and its boot, unless it is down.
pub(super) fn booted(world: &World, index: usize) -> impl Iterator<Item = (&Machine, &Boot)> {
    let machine = &world.machines[index];
    machine.boot.iter().map(move |boot| (machine, boot))
}
