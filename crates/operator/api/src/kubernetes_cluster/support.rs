//! The end of the security fixes for the software of a cluster.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Software whose support ends.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub enum Software {
    /// The release of NixOS.
    NixOS,
    /// The minor version of Kubernetes.
    Kubernetes,
    /// The commit of nixpkgs, which counts as outdated after 90 days.
    Nixpkgs,
}

/// The oldest version of some software in a cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Support {
    /// The software.
    pub software: Software,
    /// The version, or for nixpkgs the date of its commit.
    pub version: String,
    /// Time at which its support ends.
    pub ends_at: Time,
}
