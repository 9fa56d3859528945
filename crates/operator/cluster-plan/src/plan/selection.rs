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
//! - [`candidates`]: checks whether a machine can be claimed
//! - [`mismatch`]: replaces members that no longer match the selector
//! - [`precedence`]: precedence between clusters
//! - [`shortage`]: the messages about missing machines

mod candidates;
mod mismatch;
mod precedence;
mod shortage;

use std::collections::{BTreeMap, BTreeSet};

use nico_api::kubernetes_cluster::Plane;
use nico_api::names::MachineName;

use crate::observed::{KubeconfigState, Observed, Workload};
use crate::plan::inventory::Inventory;
use crate::plan::{deletion, etcd};
use crate::role::Role;

use candidates::{Availability, Skipped, check_availability, matching, names};
pub use mismatch::Kept;
pub use shortage::Shortage;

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
    pub fn has_all_hosts(&self) -> bool {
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
            renamed,
        }
    }
}

/// The intermediate selection of one plane.
struct PlaneCandidates {
    desired_count: usize,
    members: Vec<MachineName>,
    leaving: Vec<MachineName>,
    /// The claimed machines that no longer match the selector.
    mismatched: BTreeSet<MachineName>,
    /// The machines to claim now; at most as many as are missing or have to be replaced.
    free: Vec<MachineName>,
    /// The machines that another cluster has claimed and will release.
    yielding: Vec<MachineName>,
    skipped: BTreeMap<MachineName, Skipped>,
    /// Whether the spec lists the machines by name, as opposed to using a selector.
    is_named: bool,
    problem: Option<String>,
}

impl PlaneCandidates {
    /// Counts the listed Machines that have the host of a leaving machine.
    fn renamed(&self, observed: &Observed) -> usize {
        let host_keys = |name: &MachineName| {
            let status = observed
                .machines
                .get(name)
                .and_then(|it| it.status.as_ref());
            status.map_or(&[][..], |status| &status.ssh_host_key_fingerprints)
        };
        let is_renamed = |old: &&MachineName| {
            self.skipped.iter().any(|(new, why)| {
                matches!(why, Skipped::Duplicate(_))
                    && host_keys(new)
                        .iter()
                        .any(|key| host_keys(old).contains(key))
            })
        };
        let leaving = self.leaving.iter().filter(|_| self.is_named);
        leaving.filter(is_renamed).count()
    }

    /// Moves surplus members to `leaving`, in this order: machines that no longer match the selector,
    /// machines that were already deselected, unhealthy machines, and the most recently selected ones.
    /// The first control plane node is always the last to go.
    ///
    /// Before the cluster has started, machines that no longer match leave immediately.
    fn drop_surplus(&mut self, inventory: &Inventory<'_>, role: Role) {
        let observed = inventory.observed;
        if !observed.has_started() {
            let members = std::mem::take(&mut self.members);
            (self.leaving, self.members) = members
                .into_iter()
                .partition(|name| self.mismatched.contains(name));
        }
        let surplus = self.members.len().saturating_sub(self.desired_count);
        if surplus == 0 {
            return;
        }
        let selected = selected(observed, role);
        let is_first = |place: usize| role == Role::ControlPlane && place == 0;
        let priority = |(place, name): &(usize, MachineName)| {
            let was_selected = selected.iter().any(|selected| selected == name.as_str());
            let works = !inventory.facts(name).needs_repair();
            (
                is_first(*place),
                !self.mismatched.contains(name),
                was_selected,
                works,
                std::cmp::Reverse(*place),
            )
        };
        let mut by_priority: Vec<_> = self.members.drain(..).enumerate().collect();
        by_priority.sort_by_cached_key(priority);
        let mut kept = by_priority.split_off(surplus);
        kept.sort_by_key(|(place, _)| *place);
        self.leaving
            .extend(by_priority.into_iter().map(|(_, name)| name));
        self.members = kept.into_iter().map(|(_, name)| name).collect();
    }
}

/// Finds the members and candidates of a plane. `reserved` lists the machines of the other plane.
fn examine(
    inventory: &Inventory<'_>,
    role: Role,
    plane: &Plane,
    reserved: &BTreeSet<MachineName>,
    reserved_by_older: &BTreeSet<MachineName>,
) -> PlaneCandidates {
    let observed = inventory.observed;
    let claimed: BTreeSet<MachineName> = inventory
        .claimed(role)
        .map(|(name, _)| name.clone())
        .collect();
    let desired_count = plane.size();
    let mut examined = PlaneCandidates {
        desired_count,
        members: vec![],
        leaving: vec![],
        mismatched: BTreeSet::new(),
        free: vec![],
        yielding: vec![],
        skipped: BTreeMap::new(),
        is_named: plane.named_machines().is_some(),
        problem: None,
    };
    let candidates: Vec<MachineName> = match plane.named_machines() {
        Some(list) => {
            let list: Vec<MachineName> = list.iter().filter_map(|name| name.parse().ok()).collect();
            let (members, others): (Vec<_>, Vec<_>) =
                list.into_iter().partition(|name| claimed.contains(name));
            examined.leaving = claimed
                .into_iter()
                .filter(|name| !members.contains(name))
                .collect();
            examined.members = members;
            others
        }
        None => {
            let matching = matching(observed, plane);
            if let Ok(matching) = &matching
                && plane.machine_selector.is_some()
            {
                examined.mismatched = claimed.difference(matching).cloned().collect();
            }
            examined.members = in_order_of_choice(observed, role, claimed);
            examined.drop_surplus(inventory, role);
            let matching = matching.unwrap_or_else(|problem| {
                examined.problem = Some(problem);
                BTreeSet::new()
            });
            let mut unmatched = precedence::running_without_claim(inventory, role);
            unmatched.retain(|name| !matching.contains(name));
            let mut candidates: Vec<MachineName> = matching
                .into_iter()
                .chain(unmatched)
                .filter(|name| !reserved.contains(name))
                .filter(|name| !examined.members.contains(name) && !examined.leaving.contains(name))
                .collect();
            candidates.sort_by_key(|name| {
                !observed.had_role(&observed.machines[name], role)
                    && !etcd::was_listed(inventory, name)
            });
            candidates
        }
    };

    let missing = desired_count.saturating_sub(examined.members.len());
    let claimable = missing + examined.replacements(inventory, role);
    // A machine that has lost its claim may still have a configuration for the other role.
    let is_named = examined.is_named;
    let other_role = |name: &MachineName| {
        let configured_role = inventory.get(name).configuration.map(deletion::role_of);
        // After a restore, the old claim may be the only record of the role in which a machine runs.
        let former_role = || {
            let machine = observed
                .machines
                .get(name)
                .filter(|_| observed.has_responded())?;
            let mut roles = [Role::ControlPlane, Role::Worker].into_iter();
            roles.find(|role| observed.had_role(machine, *role))
        };
        configured_role
            .or_else(former_role)
            .or_else(|| etcd::was_listed(inventory, name).then_some(Role::ControlPlane))
            .filter(|configured_role| *configured_role != role && !is_named)
    };
    let is_outage = matches!(
        (&observed.workload, &observed.kubeconfig),
        (Workload::Unreachable { .. }, KubeconfigState::Published(_))
    );
    for name in candidates {
        // A former member of a restored cluster is reclaimed even before its host has been probed.
        let is_former_member = observed
            .machines
            .get(&name)
            .is_some_and(|machine| observed.had_role(machine, role))
            && (inventory.get(&name).configuration.is_some() || observed.has_responded());
        let availability = match other_role(&name) {
            _ if is_former_member => Availability::Free,
            Some(other) => Availability::Skipped(Skipped::OtherRole(other)),
            None => check_availability(inventory, &name, reserved_by_older),
        };
        // In an outage no replacement could join, and a host with another cluster's data would look like a member.
        let is_stranger =
            !is_named && !is_former_member && inventory.get(&name).configuration.is_none();
        match availability {
            Availability::Free if is_stranger && is_outage && role == Role::ControlPlane => {
                examined.skipped.insert(name, Skipped::Outage);
            }
            Availability::Free if examined.free.len() < claimable => examined.free.push(name),
            Availability::Free => {}
            Availability::Yielding => examined.yielding.push(name),
            Availability::Skipped(why) => {
                examined.skipped.insert(name, why);
            }
        }
    }
    examined
}

/// Sorts claimed machines in the order in which they were selected. Those that are not in the status
/// yet come last, by name.
fn in_order_of_choice(
    observed: &Observed,
    role: Role,
    claimed: BTreeSet<MachineName>,
) -> Vec<MachineName> {
    let selected = selected(observed, role);
    let place = |name: &MachineName| {
        selected
            .iter()
            .position(|selected| selected == name.as_str())
            .unwrap_or(usize::MAX)
    };
    let mut members: Vec<MachineName> = claimed.into_iter().collect();
    members.sort_by_key(place);
    members
}

/// The selected machines according to the last status.
fn selected(observed: &Observed, role: Role) -> &[String] {
    let status = observed.cluster.status.as_ref();
    status.map_or(&[][..], |status| match role {
        Role::ControlPlane => &status.selected_control_plane_machines,
        Role::Worker => &status.selected_data_plane_machines,
    })
}

#[cfg(test)]
mod races;
#[cfg(test)]
mod tests;
