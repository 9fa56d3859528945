//! Joins the machines whose hosts need credentials, with a MachineOperation for each attempt.
//!
//! The activation of such a host joins nothing, so the [`join_rules`] apply to the operation.

use kube::ResourceExt;
use nico_api::kubernetes_cluster::Change;
use nico_api::machine_operation::OperationPhase;
use nico_api::names::MachineName;

use crate::plan::known::facts::Repair::ApiServerWorks;
use crate::plan::known::facts::Truth::{No, Yes};
use crate::plan::known::join::is_join;
use crate::plan::known::place::Departure::Deselected;
use crate::plan::known::readiness::MachineState;

use super::{Move, Planner, membership};
use crate::plan::permitted::blocker::{Blocker, after};
use crate::plan::permitted::cluster::ClusterState;
use crate::plan::permitted::join_rules;
use crate::plan::permitted::stage::Stage;

/// The number of workers that join at once. Each needs an SSH session on a control plane node, whose
/// `sshd` drops connections while ten others are logging in.
const MAX_WORKERS: usize = 8;

/// Starts the next attempt of a machine that waits for credentials, or reports why it cannot start.
pub(super) fn advance(planner: &mut Planner<'_>, machine: &MachineState) {
    match next(&planner.cluster, machine) {
        Ok(through) => {
            let attempt = machine.join.next_attempt();
            planner.cluster.start(machine, Change::Join);
            planner.push(machine, Move::RequestJoin { through, attempt });
            planner.block(machine, Change::Join, [Blocker::Joining(attempt)]);
        }
        Err(blocker) => planner.block(machine, Change::Join, [blocker]),
    }
}

/// The control plane node through which the machine joins now.
fn next(cluster: &ClusterState<'_>, machine: &MachineState) -> Result<MachineName, Blocker> {
    let input = cluster.input;
    if machine.join.is_running {
        return Err(Blocker::Joining(machine.join.next_attempt()));
    }
    let failure = (machine.join.failure.as_ref()).filter(|it| !it.may_retry(input.now));
    let backoff = failure.map(|it| Blocker::JoinFailed(it.number, it.message.clone()));
    // The user has approved these joins with the restore.
    let halt = input.halt().filter(|_| !machine.awaits_rejoin());
    if let Some(blocker) = halt.or(backoff) {
        return Err(blocker);
    }
    let joining = cluster.that(|it| it.is_beside(machine) && it.active == Some(Change::Join));
    let crowd = (joining.len() >= MAX_WORKERS).then(|| after(Change::Join, joining));
    let blocker = own_blocker(cluster, machine).or_else(|| join_rules::turn(cluster, machine));
    if let Some(blocker) = blocker.or(crowd.flatten()) {
        return Err(blocker);
    }
    let busy = cluster.busy(|it| {
        it.machine.is_control_plane() && !it.is(machine) && it.active != Some(Change::Join)
    });
    through(cluster, machine).ok_or(busy.unwrap_or(Blocker::NoOtherControlPlane))
}

/// Blocks a machine that is not ready for an attempt, whatever the other joins are doing.
fn own_blocker(cluster: &ClusterState<'_>, machine: &MachineState) -> Option<Blocker> {
    if !machine.host.is_available || machine.facts.is_unseen() {
        let cause = "the machine is in maintenance or unreachable over SSH";
        return Some(Blocker::StateUnknown(cause.to_owned()));
    }
    let own = cluster.node(machine)?;
    // The health check of an update waits for the join, so that update must not block it.
    let is_checked = |change: &Change| {
        *change == Change::Update && (own.is_changing() || machine.awaits_rejoin())
    };
    if let Some(change) = own.active.filter(|it| !is_checked(it)) {
        return after(change, [machine]);
    }
    // A member that a failed attempt has added blocks all updates, so its join cannot wait for them.
    let resumes = machine.facts.is_member == Yes && machine.facts.has_data == Yes;
    let skew = join_rules::version_skew(cluster).filter(|_| !resumes && !machine.awaits_rejoin());
    skew.or_else(|| join_rules::earlier_installation(cluster, machine))
}

/// Chooses a working control plane node that is not about to restart. Each attempt takes the next
/// one, in case the last was at fault. A leaving node may be the only one that has the cluster's data.
fn through(cluster: &ClusterState<'_>, machine: &MachineState) -> Option<MachineName> {
    let input = cluster.input;
    let serves = |other: &&MachineState| {
        let facts = other.facts;
        let is_ready = facts.is_serving() && !facts.is_unseen() || facts.has(ApiServerWorks);
        // A host that is not a member may run another cluster. One that has just lost its disk still has a Ready Node.
        let is_member = input.etcd.is_none() || facts.is_member == Yes && facts.has_data != No;
        let is_usable = other.host.is_available && !other.join.is_needed;
        other.is_control_plane() && is_ready && is_member && is_usable
    };
    let mut candidates = cluster.that(|it| {
        // After a restore, the update of the only node that serves waits for the others.
        let is_waiting = machine.awaits_rejoin()
            && it.active == Some(Change::Update)
            && !it.machine.is_applying();
        !it.is(machine)
            && (it.active.is_none() || is_waiting)
            && it.stage != Stage::Joining
            && serves(&it.machine)
    });
    if candidates.is_empty() {
        let is_kept =
            |it: &&MachineState| it.departure == Some(Deselected) && !it.is_being_removed();
        candidates.extend(input.leaving.iter().filter(is_kept).filter(serves));
    }
    let attempt = usize::try_from(machine.join.next_attempt()).unwrap_or(1);
    let index = (attempt - 1).checked_rem(candidates.len())?;
    Some(candidates[index].machine.clone())
}

/// Deletes the finished operations, except the last failure of a machine that will try again with the
/// same system. Also deletes those that could otherwise start much later, outside their turn.
pub(super) fn clean_up(planner: &mut Planner<'_>) {
    let input = planner.cluster.input;
    for operation in input.requested.iter().filter(|it| is_join(it)) {
        let mut machines = input.machines.iter();
        let machine = machines.find(|it| it.machine.as_str() == operation.spec.machine_ref.name);
        let is_kept = match operation.phase() {
            OperationPhase::Running => true,
            OperationPhase::Pending => machine.is_some_and(|it| it.host.is_available),
            OperationPhase::Succeeded | OperationPhase::Failed => machine
                .filter(|it| it.awaits_join() || it.awaits_rejoin())
                .and_then(|it| it.join.failure.as_ref())
                .is_some_and(|failure| failure.operation == operation.name_any()),
        };
        if !is_kept {
            membership::delete(planner, operation);
        }
    }
}
