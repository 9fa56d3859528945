//! Creates and activates first configurations. That of a machine that has to wait is staged in the meantime.
//!
//! A host that needs credentials joins only after its activation: see [`join_operations`].

use nico_api::kubernetes_cluster::Change;
use nico_api::node_change::health_check::HealthCheck;

use crate::plan::known::readiness::{ConfigurationState, MachineState};

use super::{Move, Planner, join_operations, leftovers};
use crate::plan::permitted::cluster::RolloutNode;
use crate::plan::permitted::disruption::Disruption;
use crate::plan::permitted::input::RolloutInput;
use crate::plan::permitted::stage::Stage;
use crate::plan::permitted::{join_rules, outage};

/// Plans first configurations and the cleanup after earlier installations.
pub(super) fn plan(planner: &mut Planner<'_>) {
    let nodes = planner.cluster.nodes.clone();
    let paused = planner.cluster.input.paused;
    for &RolloutNode { machine, stage, .. } in &nodes {
        let is_new =
            machine.awaits_join() && matches!(stage, Stage::Joining | Stage::Changing { .. });
        if is_new || machine.awaits_rejoin() {
            join_operations::advance(planner, machine);
        } else if stage == Stage::Joining && (!paused || machine.host.is_emptied) {
            advance(planner, machine);
        }
    }
    for node in nodes
        .iter()
        .filter(|it| !paused || it.machine.host.is_emptied)
    {
        leftovers::delete(planner, node);
    }
}

/// Plans the next step of a machine that has never been part of the cluster.
fn advance(planner: &mut Planner<'_>, machine: &MachineState) {
    let is_absent = machine.configuration == ConfigurationState::Absent;
    let input = planner.cluster.input;
    if machine.may_have_lost_configuration() {
        if may_end_outage(input, machine) {
            planner.push(machine, Move::Readopt);
        }
        return planner.block(machine, Change::Join, input.uncertainty());
    }
    if machine.disk.is_former_init_node && !machine.is_on_hold {
        return planner.push(machine, Move::StageJoin);
    }
    let is_released = machine.is_released();
    if is_released && !machine.has_failed() {
        return;
    }
    // Only the health check shows that a member that NICO cannot see still works.
    let may_hide_member =
        input.is_inspected && machine.facts.may_hide_member() && !machine.disk.is_wiped;
    let needs_check = may_hide_member && input.is_reachable();
    let step = match planner.permit(machine, Change::Join, Disruption::Join(machine)) {
        Some(_) if is_released => return,
        Some(permit) if is_absent && !needs_check => Move::Create(permit),
        Some(_) if is_absent => Move::StageJoin,
        Some(permit) if !machine.updated => Move::ReplaceFirstRevision(permit),
        Some(permit) if needs_check => Move::Activate(HealthCheck::default(), permit),
        Some(permit) => Move::Join(permit),
        // The failure may have caused the outage. Staging would reset the failure count, and retries would never end.
        None if is_released && may_hide_member && input.uncertainty().is_some() => return,
        // A host that has booted the NixOS installer has no room for a staged system.
        None if is_absent && machine.disk.is_wiped => return,
        None if machine.updated && !is_released => return,
        None if join_rules::version_skew(&planner.cluster).is_some() => return,
        // A join that has failed, for example because its target went down, is also staged for a later turn.
        None => return planner.push(machine, Move::StageJoin),
    };
    planner.cluster.admitted.push(machine.machine.clone());
    planner.push(machine, step);
}

/// The repair rule for a machine that may or may not have joined: if no API server has worked for a long time, a
/// control plane node that may have data is readopted, because the cluster may need it to recover.
fn may_end_outage(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    let is_long_down = outage::is_down(input) && input.workload.is_long_unreachable(input.now);
    is_long_down && machine.is_control_plane() && machine.facts.may_restore_member()
}
