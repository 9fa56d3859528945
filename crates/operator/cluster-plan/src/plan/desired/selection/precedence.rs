//! Precedence between clusters that compete for the same machines.

use std::collections::BTreeSet;

use nico_api::names::MachineName;
use nico_api::{Machine, labels};

use crate::naming;
use crate::observed::{Claim, Observed, OtherCluster, claimant_uid};
use crate::plan::known::identity::node_of;
use crate::plan::known::inventory::Inventory;
use crate::plan::known::nodeless;
use crate::role::Role;

use super::candidates::{is_requested, matching, names, unfit};

/// The free machines that older clusters are about to claim. Starting with the oldest, each cluster
/// reserves all its missing control plane machines, provided that enough are free.
pub(super) fn reserved_by_older(inventory: &Inventory<'_>) -> BTreeSet<MachineName> {
    let observed = inventory.observed;
    let mut older: Vec<&OtherCluster> = observed
        .other_clusters
        .iter()
        .filter(|other| !other.started && !is_younger(other, observed))
        .filter(|other| !control_plane_is_complete(observed, other))
        .collect();
    older.sort_by_key(|other| (other.created, &other.uid));
    let mut left = BTreeSet::new();
    for older_cluster in older {
        let claimed = count_claims(observed, older_cluster, Role::ControlPlane);
        let missing = older_cluster.control_plane.size() - claimed;
        let claims: Vec<MachineName> = candidates_of(observed, older_cluster)
            .into_iter()
            .filter(|name| !left.contains(name) && is_free_for(inventory, older_cluster, name))
            .take(missing)
            .collect();
        if claims.len() == missing {
            left.extend(claims);
        }
    }
    left
}

/// Another cluster's candidates for its control plane, in its order of preference.
fn candidates_of(observed: &Observed, other: &OtherCluster) -> Vec<MachineName> {
    if let Some(list) = other.control_plane.named_machines() {
        return list.iter().filter_map(|name| name.parse().ok()).collect();
    }
    let workers = names(other.data_plane.named_machines());
    matching(observed, &other.control_plane)
        .unwrap_or_default()
        .into_iter()
        .filter(|name| !workers.contains(name))
        .collect()
}

fn is_free_for(inventory: &Inventory<'_>, other: &OtherCluster, name: &MachineName) -> bool {
    let observed = inventory.observed;
    observed.machines.get(name).is_some_and(|machine| {
        let was_ours = |role| observed.had_role(machine, role);
        observed.claim(machine) == Claim::None
            && !(was_ours(Role::ControlPlane) || was_ours(Role::Worker))
            && restored_claimant(observed, machine).is_none_or(|it| it.uid == other.uid)
            && unfit(inventory, name, machine).is_none()
    })
}

/// The control plane nodes that still run, although a restore has voided their claims and lost their
/// configurations. They are claimed again even if they no longer match the selector, so that they are replaced
/// in an orderly way, and not forgotten together with their etcd members.
pub(super) fn running_without_claim(inventory: &Inventory<'_>, role: Role) -> Vec<MachineName> {
    let observed = inventory.observed;
    let Some(nodes) = inventory.nodes.filter(|_| role == Role::ControlPlane) else {
        return vec![];
    };
    let machines = observed.machines.iter();
    let former = machines.filter(|(_, it)| observed.had_role(it, role));
    let former = former.map(|(name, _)| name);
    let claimed = inventory.claimed(role).map(|(name, _)| name);
    let are_nodeless = nodeless::have_no_nodes(inventory, former.clone().chain(claimed));
    former
        .filter(|name| inventory.get(name).configuration.is_none())
        .filter(|name| are_nodeless || node_of(observed, nodes, name).is_some_and(|it| it.ready))
        .cloned()
        .collect()
}

/// The other cluster that is about to claim `machine` again. A cluster that is restored from a backup gets a
/// new uid, which voids its claims although its machines keep running. Such a claim counts until the cluster
/// has enough machines for that role, or no longer requests this one. A selector cannot withdraw the request
/// for a control plane node: see [`running_without_claim`].
pub(super) fn restored_claimant<'a>(
    observed: &'a Observed,
    machine: &Machine,
) -> Option<&'a OtherCluster> {
    claimant_uid(machine).filter(|uid| observed.deleted_clusters.contains(*uid))?;
    let cluster = machine.label(labels::CLUSTER)?;
    let mut others = observed.other_clusters.iter();
    let other = others.find(|other| naming::label_value(&other.name) == cluster)?;
    let role = Role::from_label(machine.label(labels::ROLE)?)?;
    let plane = match role {
        Role::ControlPlane => &other.control_plane,
        Role::Worker => &other.data_plane,
    };
    let is_short = count_claims(observed, other, role) < plane.size();
    let may_be_kept = role == Role::ControlPlane && plane.named_machines().is_none();
    (is_short && (may_be_kept || is_requested(plane, machine))).then_some(other)
}

/// Whether the cluster that has claimed `machine` will release it: that cluster is younger than this
/// one, has not configured any machine yet, and has an incomplete control plane.
pub(super) fn claimant_yields(observed: &Observed, machine: &Machine) -> bool {
    let Some(uid) = claimant_uid(machine) else {
        return false;
    };
    let Some(other) = observed
        .other_clusters
        .iter()
        .find(|other| other.uid == uid)
    else {
        return false;
    };
    !other.started && is_younger(other, observed) && !control_plane_is_complete(observed, other)
}

fn is_younger(other: &OtherCluster, observed: &Observed) -> bool {
    let own_age = observed
        .cluster
        .metadata
        .creation_timestamp
        .as_ref()
        .map(|time| time.0);
    (Some(other.created), other.uid.as_str()) > (own_age, observed.uid())
}

fn control_plane_is_complete(observed: &Observed, other: &OtherCluster) -> bool {
    count_claims(observed, other, Role::ControlPlane) >= other.control_plane.size()
}

/// The number of machines that another cluster has claimed for a role.
fn count_claims(observed: &Observed, other: &OtherCluster, role: Role) -> usize {
    let machines = observed.machines.values();
    machines
        .filter(|machine| claimant_uid(machine) == Some(&other.uid))
        .filter(|machine| machine.label(labels::ROLE) == Some(role.as_str()))
        .count()
}
