//! The kinds that can be synced, and references to their objects.

use std::collections::BTreeMap;
use std::fmt;

use k8s_openapi::api::core::v1::Secret;
use kube::api::{ApiResource, DynamicObject};
use kube::{Api, Client};
use nico_api::{KubernetesCluster, Machine, NixosConfiguration, labels};
use serde_json::Value;

/// A kind that can be synced. Objects are written in this order, so each follows those that it refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Secret,
    Machine,
    NixosConfiguration,
    KubernetesCluster,
}

/// An object in the GitSync's namespace. It is displayed as `Kind/name`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Key {
    pub(crate) kind: Kind,
    pub(crate) name: String,
}

/// Objects as the API server returns them.
pub(crate) type Objects = BTreeMap<Key, Value>;

impl Kind {
    pub(crate) const ALL: [Self; 4] = [
        Self::Secret,
        Self::Machine,
        Self::NixosConfiguration,
        Self::KubernetesCluster,
    ];

    pub(crate) fn parse(text: &str) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|kind| kind.resource().kind == text)
    }

    pub(crate) fn resource(self) -> ApiResource {
        match self {
            Self::Secret => ApiResource::erase::<Secret>(&()),
            Self::Machine => ApiResource::erase::<Machine>(&()),
            Self::NixosConfiguration => ApiResource::erase::<NixosConfiguration>(&()),
            Self::KubernetesCluster => ApiResource::erase::<KubernetesCluster>(&()),
        }
    }

    pub(crate) fn api(self, client: &Client, namespace: &str) -> Api<DynamicObject> {
        Api::namespaced_with(client.clone(), namespace, &self.resource())
    }

    /// Whether objects of this kind deploy a flake.
    pub(crate) fn has_flake(self) -> bool {
        matches!(self, Self::NixosConfiguration | Self::KubernetesCluster)
    }

    /// Returns the field of the spec that users also set by command.
    pub(crate) fn pause_field(self) -> Option<&'static str> {
        match self {
            Self::Machine => Some("maintenance"),
            Self::KubernetesCluster => Some("paused"),
            Self::Secret | Self::NixosConfiguration => None,
        }
    }
}

impl Key {
    pub(crate) fn new(kind: Kind, name: &str) -> Self {
        Self {
            kind,
            name: name.to_owned(),
        }
    }

    /// Parses `Kind/name`. The kind may be in any case, or a short name.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (kind, name) = text.split_once('/')?;
        let kind = match kind.to_ascii_lowercase().as_str() {
            "secret" => Kind::Secret,
            "machine" | "mach" => Kind::Machine,
            "nixosconfiguration" | "configuration" | "nixconf" => Kind::NixosConfiguration,
            "kubernetescluster" | "cluster" | "kcluster" | "k8scluster" => Kind::KubernetesCluster,
            _ => return None,
        };
        Some(Self::new(kind, name))
    }
}

impl fmt::Display for Key {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:?}/{}", self.kind, self.name)
    }
}

/// Returns the name of the GitSync that manages an object.
pub(crate) fn manager(object: &Value) -> Option<&str> {
    object["metadata"]["labels"][labels::SYNC].as_str()
}

/// Returns the cluster that has created or claimed an object.
pub(crate) fn cluster(object: &Value) -> Option<&str> {
    object["metadata"]["labels"][labels::CLUSTER].as_str()
}

pub(crate) fn is_being_deleted(object: &Value) -> bool {
    !object["metadata"]["deletionTimestamp"].is_null()
}

/// Returns the path and the name of each Secret that a spec refers to.
pub(crate) fn secret_references(spec: &Value) -> Vec<(String, &str)> {
    fn visit<'a>(value: &'a Value, path: &str, found: &mut Vec<(String, &'a str)>) {
        for (index, item) in value.as_array().into_iter().flatten().enumerate() {
            visit(item, &format!("{path}[{index}]"), found);
        }
        for (field, child) in value.as_object().into_iter().flatten() {
            let path = format!("{path}.{field}");
            match child["name"].as_str() {
                Some(name) if field.ends_with("Ref") && field != "machineRef" => {
                    found.push((path, name));
                }
                _ => visit(child, &path, found),
            }
        }
    }
    let mut found = Vec::new();
    visit(spec, "spec", &mut found);
    found
}
