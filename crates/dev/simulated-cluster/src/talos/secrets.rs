//! The throw-away secrets of a sandbox, as `talosctl gen secrets` makes them.

use nico_talos_repository::{ServiceAccountKey, generate_secrets};
use serde_json::Value;

use super::certificates::Error;
use super::model::{Authority, Configuration};

/// The content of `talsecret.yaml`.
pub(super) struct Secrets(pub Value);

impl Secrets {
    /// A key of RSA would take longer than all the rest of a start.
    pub(super) fn generate() -> Result<Self, Error> {
        Ok(Self(generate_secrets(ServiceAccountKey::Ecdsa)?))
    }

    /// The CA of the Talos API (`os`) or of Kubernetes (`k8s`).
    pub(super) fn authority(&self, name: &str) -> Authority {
        let part = |key| self.0["certs"][name][key].as_str().unwrap_or_default();
        Authority {
            certificate: part("crt").to_owned(),
            key: part("key").to_owned(),
        }
    }

    pub(super) fn to_yaml(&self) -> String {
        let mut yaml = String::new();
        write(&self.0, 0, &mut yaml);
        yaml
    }

    /// A configuration that was made of these secrets, with those of `other` in their places.
    pub(super) fn exchange(
        &self,
        other: &Self,
        made: &Configuration,
    ) -> Result<Configuration, Error> {
        let mut text = made.text.clone();
        for (old, new) in leaves(&self.0).into_iter().zip(leaves(&other.0)) {
            text = text.replace(old, new);
        }
        Ok(Configuration::parse(text.as_bytes())?)
    }
}

fn leaves(value: &Value) -> Vec<&str> {
    match value.as_object() {
        Some(map) => map.values().flat_map(leaves).collect(),
        None => value.as_str().into_iter().collect(),
    }
}

/// Each value on one line, as talosctl writes it.
fn write(map: &Value, depth: usize, yaml: &mut String) {
    for (key, value) in map.as_object().into_iter().flatten() {
        let scalar = value.as_str().map(|text| format!(" {text}"));
        let (indent, scalar) = ("    ".repeat(depth), scalar.unwrap_or_default());
        *yaml += &format!("{indent}{key}:{scalar}\n");
        write(value, depth + 1, yaml);
    }
}
