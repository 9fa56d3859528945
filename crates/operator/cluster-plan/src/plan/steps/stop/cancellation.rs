//! Cancels a stop: each host drops its timer, and starts Kubernetes again.

use nico_api::MachineOperation;
use nico_api::machine_operation::OperationPhase;
use nico_api::machine_operation::ShutdownStep::{
    Cancel, Halt, ReleaseDisks, ReleaseShares, Schedule, StopPods,
};

use super::hosts::{Host, Requests};
use super::timetable::{OWN_HOST_END, WORKER_TIMER};
use crate::plan::known::listing::list;

/// Plans the next steps, and returns what the stop is doing.
pub(super) fn advance(requests: &mut Requests<'_>) -> String {
    if is_too_late(requests) {
        requests.record(|stop| stop.canceled_at = None);
        return "the stop can no longer be canceled".to_owned();
    }
    let mut awaited = requests.hosts.clone();
    awaited.retain(|host| !cancel(requests, *host));
    // By the deadline, a host that has not answered has shut down.
    if !awaited.is_empty() && requests.now < requests.stop.deadline {
        let names = Vec::from_iter(awaited.iter().map(|it| it.name));
        return format!("canceling the shutdown of {}", list(&names));
    }
    let mut problems = vec![];
    for host in requests.hosts.clone() {
        let phase = host.operation(Cancel).map(MachineOperation::phase);
        if host.has_timer() && phase != Some(OperationPhase::Succeeded) {
            let (name, cause) = (host.name, host.report(Cancel));
            problems.push(format!("the shutdown of {name} was not canceled: {cause}"));
        }
    }
    let now = requests.now;
    requests.record(|stop| (stop.started_at, stop.problems) = (Some(now), problems));
    "the stop is canceled".to_owned()
}

/// Once a host has been told to power off, by NICO or by its timer, the others follow it. A cancellation that has begun is
/// finished.
fn is_too_late(requests: &Requests<'_>) -> bool {
    let has = |step| requests.hosts.iter().any(|it| it.operation(step).is_some());
    // Earlier records lack `halting_since`.
    let is_halting = requests.stop.halting_since.is_some() || has(Halt);
    let have_timers_fired = !requests.is_before(WORKER_TIMER);
    is_halting || (have_timers_fired && !has(Cancel))
}

/// Advances the cancellation on one host. Returns whether nothing is left to wait for.
fn cancel<'a>(requests: &mut Requests<'a>, host: Host<'a>) -> bool {
    // A timer that is being started has to exist before it can be dropped.
    let is_scheduling = host.operation(Schedule).is_some_and(|it| !it.is_finished());
    if is_scheduling && host.responds() {
        return false;
    }
    requests.withdraw(host, Schedule);
    // Pods that are ending get their grace period. The cancellation waits for that operation on the host.
    for step in [ReleaseShares, ReleaseDisks, StopPods] {
        if (host.operation(step)).is_some_and(|it| it.phase() == OperationPhase::Pending) {
            requests.withdraw(host, step);
        }
    }
    let is_concerned = host.responds() || host.has_timer();
    !is_concerned || requests.request(host, Cancel, OWN_HOST_END)
}
