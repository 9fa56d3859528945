//! The gates before and after the disruption of a node.
//!
//! The gates after a change are checked once the Node is uncordoned, because its Pods may be what they wait for.
//! The node counts as unavailable until then. A repair has no gates, because they may be waiting for other repairs.

use nico_api::node_change::health_check::{GateCheck, HealthCheck};
use nico_api::node_change::{FailedStep, Failure};
use std::time::Duration;

use super::gate_check;
use super::gate_check::{Sample, Verdict};
use crate::observed::GateResult;
use crate::plan::known::readiness::MachineState;

use super::blocker::{Blocker, GateWait};
use super::input::RolloutInput;

/// The name under which the node's own health counts as a gate. No real gate can have it.
const NODE: &str = "(node)";

fn result<'a>(input: &RolloutInput<'a>, name: &str) -> Option<&'a GateResult> {
    input.workload.view()?.gates.get(name)
}

/// The gates that are not known to be open.
fn waits(input: &RolloutInput<'_>) -> Vec<GateWait> {
    let names = input.gates.iter().map(|it| it.name.clone());
    let wait = |name: String| match result(input, &name) {
        Some(GateResult::Open) => None,
        Some(GateResult::Closed(cause)) => Some(GateWait::Closed(name, cause.clone())),
        Some(GateResult::Running) | None => Some(GateWait::Checking(name)),
    };
    let mut waits = Vec::from_iter(names.filter_map(wait));
    waits.sort_by_key(|it| !matches!(it, GateWait::Closed(..)));
    waits
}

/// Blocks the beginning of a disruption unless every gate is open.
pub(crate) fn before(input: &RolloutInput<'_>) -> Vec<Blocker> {
    waits(input).into_iter().map(Blocker::GateBefore).collect()
}

/// The check that follows the disruption of a machine, if it needs one.
pub(crate) fn check_for(
    input: &RolloutInput<'_>,
    machine: &MachineState,
) -> Option<Box<GateCheck>> {
    let is_needed = !input.gates.is_empty() || !input.soak_time(machine).is_zero();
    // A cluster that has never responded could never pass it.
    (is_needed && machine.facts.is_serving() && input.is_reachable()).then(Box::default)
}

/// Whether the machine has not passed the gates after its last update. It may be what keeps them closed.
pub(crate) fn is_suspect(machine: &MachineState) -> bool {
    machine.record.health_check.gates.is_some()
}

/// The check of the gates, once the node is healthy.
pub(crate) fn running(check: &HealthCheck) -> Option<&GateCheck> {
    check.gates.as_deref().filter(|_| check.has_passed())
}

/// The failure of the gates after a machine's update, if it belongs to this rollout.
pub(crate) fn failure(input: &RolloutInput<'_>, machine: &MachineState) -> Option<Failure> {
    let check = running(&machine.record.health_check)?;
    check
        .failure
        .clone()
        .filter(|it| it.attempt == input.attempt)
}

/// The health check after the current observation of the gates; `None` if it has not changed.
pub(crate) fn progress(
    input: &RolloutInput<'_>,
    machine: &MachineState,
    stored: &HealthCheck,
) -> Option<HealthCheck> {
    let mut check = running(stored)?.clone();
    match &check.failure {
        Some(failure) if failure.attempt == input.attempt => return None,
        Some(_) => check = GateCheck::default(),
        None => {}
    }
    let mut has_passed = false;
    if input.uncertainty().is_some() {
        gate_check::interrupt(&mut check, input.now);
    } else if check.began.is_none() {
        let is_back = machine.drain().is_none() || !machine.facts.is_serving();
        check.began = is_back.then_some(input.now);
    } else {
        let node = node_result(machine);
        match samples(input, &node)
            .map(|it| gate_check::observe(&mut check, &it, input.soak_time(machine), input.now))
        {
            None | Some(Verdict::Pending) => {}
            Some(Verdict::Passed) => has_passed = true,
            Some(Verdict::Failed {
                name,
                timeout,
                cause,
            }) => {
                let message = match name {
                    NODE => format!("not ready after {} s: {cause}", timeout.as_secs()),
                    _ => format!(
                        "the gate {name} is still closed after {} s: {cause}",
                        timeout.as_secs()
                    ),
                };
                check.failure = Some(input.failure(FailedStep::Gate, message));
            }
        }
    }
    let gates = (!has_passed).then(|| Box::new(check));
    (gates != stored.gates).then(|| HealthCheck {
        gates,
        ..stored.clone()
    })
}

fn node_result(machine: &MachineState) -> GateResult {
    match machine.facts.is_serving() {
        true => GateResult::Open,
        false => GateResult::Closed(
            machine
                .waits_for()
                .unwrap_or_else(|| machine.host.problem.clone()),
        ),
    }
}

/// The node and all gates; `None` until the gates have been checked.
fn samples<'a>(input: &RolloutInput<'a>, node: &'a GateResult) -> Option<Vec<Sample<'a>>> {
    let gates = input.gates.iter().map(|gate| {
        Some(Sample {
            name: &gate.name,
            timeout: gate.timeout.into(),
            result: result(input, &gate.name)?,
        })
    });
    let timeout = Duration::from(input.strategy.node_ready_timeout);
    gates
        .chain([Some(Sample {
            name: NODE,
            timeout,
            result: node,
        })])
        .collect()
}

/// What a changed machine is waiting for. There is always a blocker, because the gates are only checked for one.
pub(crate) fn after(
    input: &RolloutInput<'_>,
    machine: &MachineState,
    check: &GateCheck,
) -> Vec<Blocker> {
    let mut waits = waits(input);
    if waits.is_empty() {
        let end = check
            .open_since
            .unwrap_or(input.now)
            .checked_add(input.soak_time(machine));
        waits.push(GateWait::Soaking(check.open_since.and(end.ok())));
    }
    let problem = match node_result(machine) {
        GateResult::Closed(cause) => input.uncertainty().or(Some(Blocker::NodeUnhealthy(cause))),
        _ => input.uncertainty(),
    };
    problem
        .into_iter()
        .chain(waits.into_iter().map(Blocker::GateAfter))
        .collect()
}
