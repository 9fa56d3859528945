//! Rolls back a [watched](watch) node that goes down. If it recovers, the commit has failed, and the others return too.
//!
//! Until then the failure is marked as interrupted: it stops the rollout, and does not blame the commit.

use std::time::Duration;

use nico_api::duration::has_elapsed;
use nico_api::kubernetes_cluster::Change;
use nico_api::names::MachineName;
use nico_api::node_change::health_check::{HealthCheck, Watch};
use nico_api::node_change::{FailedStep, Failure};

use super::{Move, Planner, RolloutInput, Stage, failure, update};
use crate::plan::known::readiness::MachineState;
use crate::plan::permitted::cluster::RolloutNode;
use crate::plan::permitted::disruption::Disruption;
use crate::plan::permitted::watch;

/// Times the outages of watched nodes, and rolls back those that last.
pub(super) fn judge(planner: &mut Planner<'_>) {
    let input = planner.cluster.input;
    for node in planner.cluster.nodes.clone() {
        let machine = node.machine;
        let Some(stored) = machine
            .watch()
            .filter(|_| watch::is_watched(&node) && !planner.has_move(machine))
        else {
            continue;
        };
        let timeout = watch::timeout(&planner.cluster, &node);
        let watch = Watch {
            down_since: timeout.and(stored.down_since.or(Some(input.now))),
            // A Node stays Ready for a while after a reboot, with the ID of the boot before.
            boot_id: match &machine.observed_node {
                _ if !machine.facts.is_serving() => stored.boot_id.clone(),
                Some(node) if !machine.host.is_nodeless => node.boot_id.clone(),
                _ => machine.host.boot_id.clone(),
            },
            ..*stored
        };
        if watch != *stored {
            let check = HealthCheck {
                watch: Some(watch.into()),
                ..machine.record.health_check.clone()
            };
            planner.push(machine, Move::RecordHealth(check));
        } else if watch
            .down_since
            .zip(timeout)
            .is_some_and(|(since, timeout)| has_elapsed(since, timeout, input.now))
            && !input.paused
        {
            let cause = machine
                .waits_for()
                .unwrap_or_else(|| machine.host.problem.clone());
            let failure = Failure {
                interrupted: true,
                ..input.failure(FailedStep::Watch, cause)
            };
            planner.cluster.start(machine, Change::Update);
            update::roll_back(planner, machine, failure);
        }
    }
}

/// The failure that blames the commit, for a node that serves again soon after such a rollback.
pub(super) fn confirmed(input: &RolloutInput<'_>, machine: &MachineState) -> Option<Failure> {
    let (failure, since) = (
        machine.record.failure.as_ref()?,
        machine.record.changing_since?,
    );
    let limit = failure::time_limit(input, machine, since)
        + Duration::from(input.strategy.min_healthy_time)
        + Duration::from_mins(2);
    let has_recovered = failure.step == FailedStep::Watch
        && failure.interrupted
        && !machine.updated
        && !has_elapsed(since, limit, input.now);
    has_recovered.then(|| Failure {
        interrupted: false,
        ..failure.clone()
    })
}

/// Returns the other updated nodes once the commit is blamed: those that are down at once, and the rest one by one, control
/// plane nodes first. These get their permit and their drain from [`super::permits`].
pub(super) fn revert(planner: &mut Planner<'_>, (first, failure): &(MachineName, Failure)) {
    let input = planner.cluster.input;
    if failure.step != FailedStep::Watch || failure.interrupted || input.paused {
        return;
    }
    let failure = input.failure(
        FailedStep::Revert,
        format!("rolled back, because the commit has failed on {first}"),
    );
    let has_commit = |it: &RolloutNode<'_>| {
        it.machine.record.failure.is_none()
            && watch::can_undo(input, it.machine)
            && !planner.has_move(it.machine)
    };
    let down = planner.cluster.that(|it| {
        has_commit(it)
            && it.stage.is_in_progress()
            && it.machine.facts.before_change().needs_repair()
    });
    let serving = planner.cluster.that(|it| {
        has_commit(it)
            && it.machine.facts.is_serving()
            && (it.active.is_none() || it.awaits_gates())
    });
    let is_busy = |it: &RolloutNode<'_>| {
        it.is_changing()
            || it.is_activating
            || it.stage == Stage::Failed && !it.machine.facts.is_down()
    };
    let may_begin = down.is_empty() && !planner.cluster.nodes.iter().any(is_busy);
    for machine in down {
        update::roll_back(planner, machine, failure.clone());
    }
    let mut serving = serving.into_iter().filter(|_| may_begin);
    if let Some(next) = serving.find(|it| {
        planner
            .permit(it, Change::Update, Disruption::Resume(it))
            .is_some()
    }) {
        planner.push(next, Move::RollBack(failure, None));
    }
}
