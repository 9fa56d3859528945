//! The steps of `nico bootstrap`, in their order.

use std::fmt;

use clap::ValueEnum;
use serde::{Serialize, Serializer};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(super) enum Step {
    /// Create keys and sample inputs, and a template if the directory is empty.
    Init,
    /// Validate the inputs, render the template and encrypt the secrets.
    Configure,
    /// Run `nico gitops check`.
    Check,
    /// Connect to every node.
    Look,
    /// Generate the Talos secrets.
    Secrets,
    /// Install Talos on the nodes that are in maintenance mode.
    Install,
    /// Bootstrap etcd on one node.
    Etcd,
    /// Wait for all etcd members and Nodes, and write the talosconfig and kubeconfig. Alias: `talos`.
    #[value(alias = "talos")]
    Wait,
    /// Apply the Namespaces and the Secrets that Flux needs.
    FluxSecrets,
    /// Apply the CRDs and install the charts, up to and including Flux.
    Charts,
    /// Wait until all Flux resources are ready. Alias: `apps`.
    #[value(alias = "apps")]
    Flux,
}

impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.to_possible_value().ok_or(fmt::Error)?;
        formatter.pad(value.get_name())
    }
}

impl Serialize for Step {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}
