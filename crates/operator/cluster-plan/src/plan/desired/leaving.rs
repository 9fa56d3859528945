//! Finds the machines that are leaving a cluster, and those that only have to be released.

use nico_api::names::MachineName;

use crate::plan::known::place::{Departure, role_of};
use crate::role::Role;

use super::selection::Selection;
use crate::plan::known::inventory::Inventory;
use crate::plan::known::readiness::MachineState;

use crate::plan::known::readiness;

/// The machines that have a configuration but are no longer part of the cluster. A machine that the
/// spec names but that does not exist counts as missing, not as leaving.
pub(crate) fn leaving(inventory: &Inventory<'_>, selection: &Selection) -> Vec<MachineState> {
    let observed = inventory.observed;
    let planes = [&selection.control_plane, &selection.workers];
    let unclaimed = inventory
        .iter()
        .filter(|(_, it)| it.claim.is_none())
        .count();
    let named: Vec<String> = [
        Some(observed.cluster.spec.control_plane.clone()),
        observed.cluster.spec.data_plane.clone(),
    ]
    .into_iter()
    .flatten()
    .flat_map(|plane| plane.machines.unwrap_or_default())
    .collect();
    observed
        .configurations
        .values()
        .filter_map(|configuration| {
            let machine: MachineName = configuration.spec.machine_ref.name.parse().ok()?;
            let is_member = planes.iter().any(|plane| plane.members.contains(&machine));
            let is_deselected = planes.iter().any(|plane| plane.leaving.contains(&machine));
            let is_named = named.iter().any(|name| name == machine.as_str());
            let departure = match (is_deselected, inventory.get(&machine).machine, unclaimed) {
                (true, ..) => Departure::Deselected,
                (false, None, 1) => Departure::Forced,
                (false, ..) => Departure::Unclaimed,
            };
            let role = role_of(configuration);
            (!is_member && (is_deselected || !is_named)).then(|| MachineState {
                departure: Some(departure),
                ..readiness::machine_state(inventory, &machine, role, None)
            })
        })
        .collect()
}

/// The machines that have only their claim left. A Node that also matches a member belongs to that member.
pub(crate) fn released(
    inventory: &Inventory<'_>,
    selection: &Selection,
    members: &[MachineState],
) -> Vec<MachineState> {
    let state = |name| {
        let role = inventory.get(name).claim.unwrap_or(Role::Worker);
        let mut state = readiness::machine_state(inventory, name, role, None);
        state.observed_node.take_if(|node| {
            members
                .iter()
                .any(|it| it.observed_node.as_ref() == Some(node))
        });
        state
    };
    selection.releases.iter().map(state).collect()
}
