//! Precedence between clusters that compete for the same machines.

use std::collections::BTreeSet;

use nico_api::names::MachineName;
use nico_api::{Machine, labels};

use crate::observed::{Claim, Observed, Rival, claimant_uid};
use crate::plan::inventory::Inventory;
use crate::role::Role;

use super::candidates::{matching, names, unfit};

/// The free machines that older clusters are about to claim. Starting with the oldest, each cluster
/// reserves all its missing control plane machines, provided that enough are free.
pub(super) fn left_to_elders(inventory: &Inventory<'_>) -> BTreeSet<MachineName> {
    let observed = inventory.observed;
    let mut elders: Vec<&Rival> = observed
        .rivals
        .iter()
        .filter(|rival| !rival.started && !is_younger(rival, observed))
        .filter(|rival| !control_plane_is_complete(observed, rival))
        .collect();
    elders.sort_by_key(|rival| (rival.created, &rival.uid));
    let mut left = BTreeSet::new();
    for elder in elders {
        let held = control_plane_of(observed, elder);
        let missing = elder.control_plane.size() - held.len();
        let claims: Vec<MachineName> = candidates_of(observed, elder)
            .into_iter()
            .filter(|name| !left.contains(name) && is_free(inventory, name))
            .take(missing)
            .collect();
        if claims.len() == missing {
            left.extend(claims);
        }
    }
    left
}

/// Another cluster's candidates for its control plane, in its order of preference.
fn candidates_of(observed: &Observed, rival: &Rival) -> Vec<MachineName> {
    if let Some(list) = rival.control_plane.named_machines() {
        return list.iter().filter_map(|name| name.parse().ok()).collect();
    }
    let workers = names(rival.data_plane.named_machines());
    matching(observed, &rival.control_plane)
        .unwrap_or_default()
        .into_iter()
        .filter(|name| !workers.contains(name))
        .collect()
}

fn is_free(inventory: &Inventory<'_>, name: &MachineName) -> bool {
    let observed = inventory.observed;
    observed.machines.get(name).is_some_and(|machine| {
        observed.claim(machine) == Claim::None && unfit(inventory, name, machine).is_none()
    })
}

/// Whether the cluster that has claimed `machine` will release it: that cluster is younger than this
/// one, has not started, and has an incomplete control plane.
pub(super) fn claimant_gives_way(observed: &Observed, machine: &Machine) -> bool {
    let Some(uid) = claimant_uid(machine) else {
        return false;
    };
    let Some(rival) = observed.rivals.iter().find(|rival| rival.uid == uid) else {
        return false;
    };
    !rival.started && is_younger(rival, observed) && !control_plane_is_complete(observed, rival)
}

fn is_younger(rival: &Rival, observed: &Observed) -> bool {
    let own_age = observed
        .cluster
        .metadata
        .creation_timestamp
        .as_ref()
        .map(|time| time.0);
    (Some(rival.created), rival.uid.as_str()) > (own_age, observed.uid())
}

fn control_plane_is_complete(observed: &Observed, rival: &Rival) -> bool {
    control_plane_of(observed, rival).len() >= rival.control_plane.size()
}

/// The control plane machines that another cluster has claimed.
fn control_plane_of<'a>(observed: &'a Observed, rival: &Rival) -> Vec<&'a Machine> {
    observed
        .machines
        .values()
        .map(AsRef::as_ref)
        .filter(|machine| claimant_uid(machine) == Some(&rival.uid))
        .filter(|machine| {
            machine.label(labels::ROLE).and_then(Role::from_label) == Some(Role::ControlPlane)
        })
        .collect()
}
