//! Finds the machines that could replace a failed one.

use std::collections::{BTreeMap, BTreeSet};

use nico_api::machine::PowerState;
use nico_api::machine_operation::OperationType;
use nico_api::names::MachineName;

use super::candidates::{Availability, Skipped, check_availability, matching, names};
use crate::plan::known::inventory::Inventory;
use crate::role::Role;

/// The best replacement for a machine of one role.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Spare {
    /// A machine can be claimed now.
    Free,
    /// This machine has to be switched on first.
    Off(MachineName),
}

/// A plane that lists its machines by name has no spare.
pub(crate) fn spares(inventory: &Inventory<'_>) -> BTreeMap<Role, Spare> {
    let (observed, spec) = (inventory.observed, &inventory.observed.cluster.spec);
    if spec.remediation.is_none() {
        return BTreeMap::new();
    }
    let planes = [
        (Role::ControlPlane, spec.control_plane.clone()),
        (Role::Worker, spec.data_plane()),
    ];
    let listed = BTreeSet::from_iter(planes.iter().flat_map(|it| names(it.1.named_machines())));
    let spare = |name: MachineName| {
        let (machine, mut operations) = (&observed.machines[&name], observed.operations.iter());
        let was_tried = operations.any(|it| {
            it.spec.type_ == OperationType::PowerOn
                && it.spec.machine_ref.name == name.as_str()
                && it.metadata.owner_references.is_some()
        });
        let can_wake = machine.spec.power.is_some()
            && machine.power_state() != PowerState::PoweredOn
            && !was_tried;
        match check_availability(inventory, &name, &BTreeSet::new()) {
            _ if listed.contains(&name) => None,
            Availability::Free if machine.responds() => Some(Spare::Free),
            Availability::Free | Availability::Skipped(Skipped::NotDiscoverable) if can_wake => {
                Some(Spare::Off(name))
            }
            _ => None,
        }
    };
    let selecting = planes.iter().filter(|it| it.1.named_machines().is_none());
    selecting
        .filter_map(|(role, plane)| {
            Some((
                *role,
                matching(observed, plane)
                    .ok()?
                    .into_iter()
                    .filter_map(spare)
                    .min()?,
            ))
        })
        .collect()
}
