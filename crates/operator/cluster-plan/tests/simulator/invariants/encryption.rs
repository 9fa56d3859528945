//! Hosts whose disks need Tang.

use nico_api::nixos_configuration::RebootPolicy;
use nico_cluster_plan::observed::Observed;
use nico_cluster_plan::plan::Plan;

use super::watch;
use crate::world::World;

/// While Tang is down, no healthy node begins an update that may reboot it.
pub(super) fn of_plan(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), String> {
    if world.is_tang_up != Some(false) {
        return Ok(());
    }
    let mut begun = watch::begun_updates(world, number, observed, plan).into_iter();
    let may_reboot = |name: &_| {
        observed.configuration_of(name).is_some_and(|it| {
            let mut staged = it.status.iter().flat_map(|it| &it.staged);
            it.spec.activation().reboot != RebootPolicy::Never
                && staged.any(|it| it.differences.is_none() && !it.unchanged)
        })
    };
    match begun.find(|it| observed.machines[it].facts().has_encrypted_disks() && may_reboot(it)) {
        Some(machine) => Err(format!(
            "{machine} may reboot, and could not unlock its disk"
        )),
        None => Ok(()),
    }
}
