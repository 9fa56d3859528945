//! Selects the machines of a cluster, and decides which to claim and which to release.
//!
//! The control plane is claimed all or nothing. A cluster has *started* once it has configured a machine.
//! Before that, it claims control plane machines only if enough are available, and releases its claims
//! as soon as it cannot complete the control plane.
//!
//! If two clusters have each claimed part of the same machines, the older one wins (by creation time,
//! then uid): it keeps its claims and waits, while the younger one releases its claims. The youngest
//! cluster therefore either completes its control plane or releases its claims, and then the next youngest
//! does the same, so no partial claim lasts forever. A cluster also skips the free machines with which an
//! older cluster could complete its control plane, so that clusters that observe the same state do not
//! try to claim the same machines.
//!
//! - [`plane`]: the members and candidates of one plane
//! - [`candidates`]: checks whether a machine can be claimed
//! - [`mismatch`]: replaces members that no longer match the selector
//! - [`domains`]: spreads machines over failure domains
//! - [`precedence`]: precedence between clusters
//! - `spares`: replacements for failed machines
//! - [`shortage`]: the messages about missing machines

mod candidates;
mod domains;
mod mismatch;
mod plane;
mod precedence;
mod shortage;
mod spares;

use std::collections::BTreeSet;

use nico_api::kubernetes_cluster::Plane;
use nico_api::names::MachineName;

use crate::plan::known::inventory::Inventory;
use crate::role::Role;

use candidates::names;
pub use mismatch::Kept;
use plane::{PlaneCandidates, examine};
pub use shortage::Shortage;
pub use spares::Spare;
pub(crate) use spares::spares;

/// The machines of a cluster, and the claims to make or release.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Selection {
    /// The control plane.
    pub control_plane: PlaneSelection,
    /// The workers.
    pub workers: PlaneSelection,
    /// The machines to claim now, in order. No configuration is created until these are claimed.
    pub claims: Vec<(MachineName, Role)>,
    /// The machines to release now. None of them has a configuration.
    pub releases: Vec<MachineName>,
}

/// The machines of one role.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PlaneSelection {
    /// The number of machines that the spec requests.
    pub desired_count: usize,
    /// The claimed machines that stay, in the order in which they were selected.
    pub members: Vec<MachineName>,
    /// The claimed machines that are no longer selected but still have a configuration.
    pub leaving: Vec<MachineName>,
    /// The reason why there are fewer members than requested.
    pub shortage: Option<Shortage>,
    /// The members that no longer match the selector but stay for now.
    pub kept: Vec<Kept>,
    /// The members that no longer match the selector, if replacements are about to be claimed.
    pub replaced: Vec<MachineName>,
    /// The number of listed Machines that are new names for the hosts of leaving machines. Each can be
    /// claimed only after its host has left under the old name.
    pub renamed: usize,
}

impl PlaneSelection {
    /// Whether all requested machines are claimed.
    pub fn is_complete(&self) -> bool {
        self.members.len() == self.desired_count
    }
}

/// Selects the machines of the cluster.
///
/// Pure: the same snapshot gives the same selection. Claimed machines keep their position for as long
/// as they exist and the spec requests them.
pub fn select(inventory: &Inventory<'_>) -> Selection {
    let observed = inventory.observed;
    let spec = &observed.cluster.spec;
    let reserved_by_older = precedence::reserved_by_older(inventory);
    let named_workers = names(spec.data_plane().named_machines());
    let search = |role, plane: &Plane, reserved: &BTreeSet<MachineName>| {
        examine(inventory, role, plane, reserved, &reserved_by_older)
    };
    let mut control = search(Role::ControlPlane, &spec.control_plane, &named_workers);
    let selected: BTreeSet<MachineName> = control
        .members
        .iter()
        .chain(&control.free)
        .cloned()
        .chain(names(spec.control_plane.named_machines()))
        .collect();
    let mut workers = search(Role::Worker, &spec.data_plane(), &selected);

    let mut selection = Selection::default();
    let available = control.members.len() + control.free.len();
    if observed.has_started() || available >= control.desired_count {
        selection.claim(Role::ControlPlane, &control);
    } else if available + control.yielding.len() < control.desired_count {
        selection.releases.append(&mut control.members);
    }
    if control.members.len() == control.desired_count || observed.has_started() {
        selection.claim(Role::Worker, &workers);
    } else {
        selection.releases.append(&mut workers.members);
    }
    selection.control_plane = selection.finish_plane(inventory, Role::ControlPlane, control);
    selection.workers = selection.finish_plane(inventory, Role::Worker, workers);
    selection
}

impl Selection {
    /// The members of both planes that no longer match their selector but stay for now.
    pub fn kept(&self) -> impl Iterator<Item = &Kept> {
        self.control_plane.kept.iter().chain(&self.workers.kept)
    }

    /// Whether every requested machine is claimed, or waits for its host to leave under another name.
    pub(crate) fn has_all_hosts(&self) -> bool {
        let planes = [&self.control_plane, &self.workers];
        planes
            .iter()
            .all(|plane| plane.members.len() + plane.renamed == plane.desired_count)
    }

    fn claim(&mut self, role: Role, plane: &PlaneCandidates) {
        self.claims
            .extend(plane.free.iter().map(|name| (name.clone(), role)));
    }

    /// Completes the selection of a plane (the control plane or the workers). Leaving machines that have no
    /// configuration are released now.
    fn finish_plane(
        &mut self,
        inventory: &Inventory<'_>,
        role: Role,
        plane: PlaneCandidates,
    ) -> PlaneSelection {
        let shortage = plane.shortage(role);
        let kept = plane.kept(inventory, role);
        let replaced = plane.replaced(inventory, role);
        let renamed = plane.renamed(inventory.observed);
        let (leaving, unconfigured): (Vec<_>, Vec<_>) = plane
            .leaving
            .into_iter()
            .partition(|name| inventory.get(name).configuration.is_some());
        self.releases.extend(unconfigured);
        PlaneSelection {
            desired_count: plane.desired_count,
            members: plane.members,
            leaving,
            shortage,
            kept,
            replaced,
            renamed,
        }
    }
}

#[cfg(test)]
mod races;
#[cfg(test)]
mod tests;
