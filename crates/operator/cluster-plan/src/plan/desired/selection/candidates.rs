//! Checks whether a machine can be selected, and gives the reason if it cannot.

use std::collections::BTreeSet;

use kube::ResourceExt;
use kube::core::{Selector, SelectorExt};
use nico_api::kubernetes_cluster::Plane;
use nico_api::machine::conditions::NEEDS_CLEANUP;
use nico_api::names::MachineName;
use nico_api::reason::ClusterReason;
use nico_api::{Machine, condition};

use crate::observed::{Claim, Observed};
use crate::plan::known::inventory::Inventory;
use crate::role::Role;

use super::precedence;

/// The reason why a machine cannot be claimed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Skipped {
    Missing,
    Unreadable(String),
    BeingDeleted,
    /// The message of the Machine's `Duplicate` condition.
    Duplicate(String),
    ReservedByOlderCluster,
    Claimed(String),
    Configured(String),
    OtherRole(Role),
    Maintenance,
    NeedsCleanup,
    NotDiscoverable,
    Outage,
}

/// Whether a machine can be claimed.
pub(super) enum Availability {
    Free,
    Yielding,
    Skipped(Skipped),
}

/// Checks whether a machine can be claimed now.
pub(super) fn check_availability(
    inventory: &Inventory<'_>,
    name: &MachineName,
    reserved_by_older: &BTreeSet<MachineName>,
) -> Availability {
    let observed = inventory.observed;
    let Some(machine) = observed.machines.get(name) else {
        return Availability::Skipped(match observed.unreadable_machines.get(name.as_str()) {
            Some(error) => Skipped::Unreadable(error.clone()),
            None => Skipped::Missing,
        });
    };
    let claim = observed.claim(machine);
    let yields = match &claim {
        Claim::None => match precedence::restored_claimant(observed, machine) {
            Some(other) => return Availability::Skipped(Skipped::Claimed(other.name.clone())),
            None => false,
        },
        Claim::Ours(role) => return Availability::Skipped(Skipped::OtherRole(*role)),
        Claim::Other { cluster, .. } => {
            if !precedence::claimant_yields(observed, machine) {
                return Availability::Skipped(Skipped::Claimed((*cluster).to_owned()));
            }
            true
        }
    };
    match unfit(inventory, name, machine) {
        Some(why) => Availability::Skipped(why),
        None if yields => Availability::Yielding,
        None if reserved_by_older.contains(name) => {
            Availability::Skipped(Skipped::ReservedByOlderCluster)
        }
        None => Availability::Free,
    }
}

/// The reason why a machine is unusable, regardless of any claim on it.
pub(super) fn unfit(
    inventory: &Inventory<'_>,
    name: &MachineName,
    machine: &Machine,
) -> Option<Skipped> {
    let conditions = machine
        .status
        .as_ref()
        .map_or(&[][..], |status| &status.conditions);
    let applied = machine
        .status
        .as_ref()
        .and_then(|status| status.applied_configuration.clone());
    if machine.metadata.deletion_timestamp.is_some() {
        Some(Skipped::BeingDeleted)
    } else if let Some(message) = machine.duplicate() {
        Some(Skipped::Duplicate(message.to_owned()))
    } else if let Some(other) = inventory.observed.configured_by_others.get(name) {
        Some(Skipped::Configured(other.clone()))
    } else if machine.has_configuration() && inventory.get(name).configuration.is_none() {
        Some(Skipped::Configured(applied.unwrap_or_default()))
    } else if machine.is_in_maintenance() {
        Some(Skipped::Maintenance)
    } else if condition::is_true(conditions, NEEDS_CLEANUP)
        && !inventory.observed.cluster.spec.adopted
    {
        Some(Skipped::NeedsCleanup)
    } else if !machine.is_discoverable() {
        Some(Skipped::NotDiscoverable)
    } else {
        None
    }
}

/// The machines that match the plane's selector; empty if the plane has no selector.
pub(super) fn matching(
    observed: &Observed,
    plane: &Plane,
) -> Result<BTreeSet<MachineName>, String> {
    let Some(selector) = plane.machine_selector.clone() else {
        return Ok(BTreeSet::new());
    };
    let selector = Selector::try_from(selector)
        .map_err(|error| format!("invalid machineSelector: {error}"))?;
    Ok(observed
        .machines
        .iter()
        .filter(|(_, machine)| selector.matches(machine.labels()))
        .map(|(name, _)| name.clone())
        .collect())
}

/// Whether the plane lists the machine, or has a selector that matches it.
pub(super) fn is_requested(plane: &Plane, machine: &Machine) -> bool {
    if let Some(list) = plane.named_machines() {
        return list.contains(&machine.name_any());
    }
    let selector = plane.machine_selector.clone().map(Selector::try_from);
    matches!(selector, Some(Ok(selector)) if selector.matches(machine.labels()))
}

/// Parses the machine names of a spec, skipping invalid ones.
pub(super) fn names(list: Option<&[String]>) -> BTreeSet<MachineName> {
    list.unwrap_or_default()
        .iter()
        .filter_map(|name| name.parse().ok())
        .collect()
}

impl Skipped {
    /// Describes why the machine was skipped, worded to follow the machine's name.
    pub(super) fn describe(&self) -> String {
        match self {
            Self::Missing => "does not exist".to_owned(),
            Self::Unreadable(error) => format!("cannot be read ({error})"),
            Self::BeingDeleted => "is being deleted".to_owned(),
            Self::Duplicate(message) => format!("is a duplicate: {message}"),
            Self::ReservedByOlderCluster => "is about to be claimed by an older cluster".to_owned(),
            Self::Claimed(cluster) => format!("is claimed by cluster {cluster}"),
            Self::Configured(name) if name.is_empty() => {
                "already has another configuration".to_owned()
            }
            Self::Configured(name) => format!("is already configured by NixosConfiguration {name}"),
            Self::OtherRole(role) => {
                format!("is a {role} machine of this cluster and must be released first")
            }
            Self::Maintenance => "is in maintenance".to_owned(),
            Self::NeedsCleanup => {
                "still has leftovers of an earlier configuration (NeedsCleanup)".to_owned()
            }
            Self::Outage => "cannot join while the cluster is unreachable".to_owned(),
            Self::NotDiscoverable => "is unreachable over SSH (not discoverable)".to_owned(),
        }
    }

    /// The category under which a message counts machines with this reason.
    pub(super) fn group(&self) -> &'static str {
        match self {
            Self::Missing => "missing",
            Self::Unreadable(_) => "unreadable",
            Self::BeingDeleted => "being deleted",
            Self::Duplicate(_) => "with the host of another Machine",
            Self::ReservedByOlderCluster
            | Self::Claimed(_)
            | Self::Configured(_)
            | Self::OtherRole(_) => "in use",
            Self::Maintenance => "in maintenance",
            Self::NeedsCleanup => "in need of cleanup",
            Self::Outage => "waiting for the cluster to be reachable",
            Self::NotDiscoverable => "not discoverable",
        }
    }

    pub(super) fn reason(&self) -> ClusterReason {
        match self {
            Self::Missing | Self::Unreadable(_) => ClusterReason::MachineNotFound,
            Self::Claimed(_) | Self::Configured(_) | Self::OtherRole(_) => {
                ClusterReason::MachineInUse
            }
            Self::Duplicate(_) => ClusterReason::DuplicateHost,
            Self::ReservedByOlderCluster => ClusterReason::ClaimContended,
            Self::NotDiscoverable => ClusterReason::MachineNotDiscoverable,
            Self::BeingDeleted | Self::Maintenance | Self::Outage | Self::NeedsCleanup => {
                ClusterReason::NotEnoughMachines
            }
        }
    }
}
