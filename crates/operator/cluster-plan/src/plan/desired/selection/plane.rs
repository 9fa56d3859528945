//! Finds the members, the free machines and the leaving machines of one plane.

use std::collections::{BTreeMap, BTreeSet};

use nico_api::kubernetes_cluster::Plane;
use nico_api::names::MachineName;
use nico_api::remediation::{Record, Step};

use super::{domains, precedence};
use crate::naming;
use crate::observed::{KubeconfigState, Observed, Workload};
use crate::plan::desired::cluster_init::CLUSTER_NIX;
use crate::plan::known::inventory::Inventory;
use crate::plan::known::place::role_of;
use crate::plan::known::{etcd, topology};
use crate::role::Role;

use super::candidates::{Availability, Skipped, check_availability, matching};

/// The intermediate selection of one plane.
pub(super) struct PlaneCandidates {
    pub(super) desired_count: usize,
    pub(super) members: Vec<MachineName>,
    pub(super) leaving: Vec<MachineName>,
    /// The claimed machines that no longer match the selector.
    pub(super) mismatched: BTreeSet<MachineName>,
    /// The machines to claim now; at most as many as are missing or have to be replaced.
    pub(super) free: Vec<MachineName>,
    /// The machines that another cluster has claimed and will release.
    pub(super) yielding: Vec<MachineName>,
    pub(super) skipped: BTreeMap<MachineName, Skipped>,
    /// Whether the spec lists the machines by name, as opposed to using a selector.
    pub(super) is_named: bool,
    pub(super) problem: Option<String>,
}

impl PlaneCandidates {
    /// Counts the listed Machines that have the host of a leaving machine.
    pub(super) fn renamed(&self, observed: &Observed) -> usize {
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
    /// machines that were already deselected, unhealthy machines, those in a crowded failure domain, and the most recently selected ones.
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
        let ranks = domains::ranks(observed, self.members.iter());
        let priority = |(place, name): &(usize, MachineName)| {
            let was_selected = selected.iter().any(|selected| selected == name.as_str());
            let works = !inventory.facts(name).needs_repair();
            (
                is_first(*place),
                !self.mismatched.contains(name),
                was_selected,
                works,
                std::cmp::Reverse((ranks.get(name).copied(), *place)),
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
pub(super) fn examine(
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
            let is_replaced = |name: &mut MachineName| {
                observed.cluster.spec.remediation.is_some()
                    && Record::of(&observed.machines[name]).step() == Some(Step::Replace)
            };
            let replaced = Vec::from_iter(examined.members.extract_if(.., is_replaced));
            examined.drop_surplus(inventory, role);
            examined.leaving.extend(replaced);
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
            candidates.sort_by_cached_key(|name| newness(inventory, role, name));
            // On a new server, a spare that is probed first must not take the place of a running member.
            let is_unprobed = |name: &MachineName| observed.machines[name].status.is_none();
            if observed.configurations.is_empty() && candidates.iter().any(is_unprobed) {
                candidates.retain(is_unprobed);
            }
            candidates
        }
    };

    let missing = desired_count.saturating_sub(examined.members.len());
    let claimable = missing + examined.replacements(inventory, role);
    // A machine that has lost its claim may still have a configuration for the other role.
    let is_named = examined.is_named;
    let other_role = |name: &MachineName| {
        let configured_role = inventory.get(name).configuration.map(role_of);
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
            Availability::Free => examined.free.push(name),
            Availability::Yielding => examined.yielding.push(name),
            Availability::Skipped(why) => {
                examined.skipped.insert(name, why);
            }
        }
    }
    if role == Role::ControlPlane && !is_named {
        let staying = examined
            .members
            .iter()
            .filter(|it| !examined.mismatched.contains(*it));
        let ranks = domains::ranks(observed, staying.chain(&examined.free));
        examined
            .free
            .sort_by_cached_key(|it| (newness(inventory, role, it), ranks.get(it).copied()));
    }
    examined.free.truncate(claimable);
    examined
}

/// Sorts the machines that have run in the cluster before those that have not.
fn newness(inventory: &Inventory<'_>, role: Role, name: &MachineName) -> (bool, bool) {
    let (observed, machine) = (inventory.observed, &inventory.observed.machines[name]);
    let recorded = machine
        .status
        .as_ref()
        .and_then(|it| it.recorded_configuration.as_ref());
    (
        !observed.had_role(machine, role) && !etcd::was_listed(inventory, name),
        recorded != Some(&naming::configuration(&observed.name(), name.as_str())),
    )
}

/// Sorts claimed machines in the order in which they were selected. Those that are not in the status
/// yet come last, by name.
fn in_order_of_choice(
    observed: &Observed,
    role: Role,
    claimed: BTreeSet<MachineName>,
) -> Vec<MachineName> {
    let selected = selected(observed, role);
    // The status omits the machines whose removal waits. If it is reverted, they return to their places.
    let is_waiting = observed
        .cluster
        .status
        .iter()
        .any(|it| !it.pending_removals.is_empty());
    let mut files = observed
        .configurations
        .values()
        .flat_map(|it| &it.spec.additional_files);
    let deployed = files
        .find(|it| it.path == CLUSTER_NIX)
        .filter(|_| is_waiting);
    let place = |name: &MachineName| {
        let place = match deployed.and_then(|it| it.inline.as_deref()) {
            Some(text) => topology::position(text, name),
            None => selected.iter().position(|it| it == name.as_str()),
        };
        place.unwrap_or(usize::MAX)
    };
    let mut members: Vec<MachineName> = claimed.into_iter().collect();
    members.sort_by_cached_key(place);
    members
}

/// The selected machines according to the last status.
pub(super) fn selected(observed: &Observed, role: Role) -> &[String] {
    let status = observed.cluster.status.as_ref();
    status.map_or(&[][..], |status| match role {
        Role::ControlPlane => &status.selected_control_plane_machines,
        Role::Worker => &status.selected_data_plane_machines,
    })
}
