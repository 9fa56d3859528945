//! The host on which NICO runs.

use nico_api::names::MachineName;
use nico_api::node_change::NodeChange;
use nico_api::reason::ConfigurationReason;
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::Observed;
use nico_cluster_plan::plan::Plan;

use super::{has_joined, members, role, watch};
use crate::configuration::{has_reason, machine_of};
use crate::world::World;

fn runs_nico(observed: &Observed, machine: &MachineName) -> bool {
    observed
        .machines
        .get(machine)
        .is_some_and(|it| it.runs_nico())
}

/// The host is never reset. While it is healthy, it is updated only after the others of its role that could be.
pub(super) fn of_plan(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), String> {
    for action in &plan.actions {
        if let Action::DeleteConfiguration { machine, .. } = action
            && runs_nico(observed, machine)
        {
            return Err(format!("NICO resets its own host {machine}"));
        }
    }
    let mut begun = watch::begun_updates(world, number, observed, plan).into_iter();
    let has_alarm = |machine: &MachineName| world.clusters[number].etcd.alarmed() == Some(machine);
    let Some(own) = begun.find(|it| runs_nico(observed, it) && !has_alarm(it)) else {
        return Ok(());
    };
    let own_role = observed.configuration_of(&own).map(role);
    let earlier = members(observed, plan).into_iter().find(|other| {
        let machine = &world.machines[&machine_of(other)];
        let is_waiting = has_reason(other, ConfigurationReason::Staged)
            && machine.is_discoverable()
            && !machine.spec.maintenance;
        let is_changing = !other.spec.hold && NodeChange::of(other).changing_since.is_some();
        machine_of(other) != own
            && Some(role(other)) == own_role
            && has_joined(world, number, other)
            && (is_waiting || is_changing)
    });
    match earlier.map(machine_of) {
        Some(other) => Err(format!("NICO's own host {own} is updated before {other}")),
        None => Ok(()),
    }
}
