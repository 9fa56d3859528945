//! A machine's place in its cluster.

use kube::ResourceExt;
use nico_api::{NixosConfiguration, labels};

use crate::role::Role;

/// The reason why a machine that still has a configuration leaves its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Departure {
    /// The cluster has a claim on the Machine, but no longer selects it.
    Deselected,
    /// This Machine alone was deleted, so it leaves without a replacement.
    Forced,
    /// The Machine was recreated without its claim, or several were deleted. That is more likely an accident, and
    /// draining them would leave their Pods nowhere to run.
    Unclaimed,
}

/// The role in which a machine was configured.
pub(crate) fn role_of(configuration: &NixosConfiguration) -> Role {
    configuration
        .labels()
        .get(labels::ROLE)
        .and_then(|label| Role::from_label(label))
        .unwrap_or(Role::Worker)
}
