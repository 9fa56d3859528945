//! Plans the next actions of a cluster and its status: pure functions over one snapshot.
//!
//! A plan is made in five directories, each of which imports only from those before it:
//!
//! 1. `known`: the state of each machine
//! 2. `desired`: the machines, and what they should run
//! 3. `permitted`: the disruption check
//! 4. `steps`: the next actions
//! 5. `reported`: the status
//!
//! [`queries`] decides what the next snapshot has to contain. The planner uses no async code, client, clock or randomness.

mod desired;
mod exports;
mod known;
mod permitted;
pub mod queries;
mod reported;
mod steps;

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use nico_api::kubernetes_cluster::{BlockerStatus, KubernetesClusterStatus};
use nico_api::names::MachineName;

use crate::action::Action;
use crate::observed::{Observed, Workload};
use steps::actions::has_finalizer;

use inventory::Inventory;
use reported::requeue::requeue_after;
use rollout::Move;

pub use exports::*;
use permitted::approval;
pub use permitted::taints::declared as declared_taints;
pub use reported::requeue::Intervals;
use steps::actions;
pub use steps::assessment::{Assessment, assess};

/// The result of planning one reconcile of a cluster.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    /// The actions in order. The first failure cancels the rest.
    pub actions: Vec<Action>,
    /// The current status, before the actions are executed.
    pub status: KubernetesClusterStatus,
    /// The serving machines that this plan activates or restarts. The controller reads their components, which become the
    /// baseline of the health check, and plans again.
    pub to_examine: Vec<MachineName>,
    /// The delay until the next reconcile, unless a watch event triggers one earlier.
    pub requeue_after: Duration,
}

impl Plan {
    /// Whether an action changes etcd or an inspected host (normally a control plane node), or records
    /// the health of such a host. The controller executes such a plan only with fresh inspections.
    pub fn changes_control_plane(&self, observed: &Observed) -> bool {
        let is_inspected = |name: &str| {
            let workers = observed.worker_inspections.keys();
            let mut hosts = observed.inspections.keys().chain(workers);
            hosts.any(|it| it.as_str() == name)
        };
        self.actions.iter().any(|action| match action {
            Action::CreateConfiguration(configuration)
            | Action::UpdateConfiguration(configuration)
            | Action::RenewPermit(configuration)
            | Action::RecordHealth(configuration)
            | Action::RollBackConfiguration { configuration, .. } => {
                is_inspected(&configuration.spec.machine_ref.name)
            }
            Action::DrainNode { machine, .. }
            | Action::DeleteNode { machine, .. }
            | Action::DeleteConfiguration { machine, .. }
            | Action::ApproveOperation { machine, .. }
            | Action::RequestRestart { machine, .. }
            | Action::RequestRepair { machine, .. }
            | Action::EndTrial { machine, .. }
            | Action::RecordOperationHealth { machine, .. } => is_inspected(machine.as_str()),
            // Workers are exempt, or each of their joins would inspect all the others that wait.
            Action::RequestJoin { machine, .. } => observed.inspections.contains_key(machine),
            Action::RemoveEtcdMember { .. } | Action::DeleteEtcdObject { .. } => true,
            _ => false,
        })
    }
}

/// Plans the next actions and the status of a cluster.
///
/// Pure: the same snapshot and time give the same plan.
pub fn plan(observed: &Observed, intervals: &Intervals, now: Timestamp) -> Plan {
    let inventory = Inventory::of(observed);
    if observed.cluster.metadata.deletion_timestamp.is_some() {
        let deletion = deletion::next(&inventory, now);
        return Plan {
            status: status::while_deleting(observed, &deletion, now),
            actions: match has_finalizer(observed) {
                true => deletion.actions,
                false => vec![],
            },
            to_examine: vec![],
            requeue_after: intervals.unready,
        };
    }
    let assessment = assess(&inventory, now);
    let mut status = status::of(&inventory, &assessment, now);
    // The hosts may be off on purpose, so not even a repair is safe.
    if observed.other_server().is_some() || observed.cluster.unreadable_stop().is_some() {
        return Plan {
            actions: vec![],
            to_examine: vec![],
            requeue_after: intervals.ready,
            status,
        };
    }
    if let Some(stop) = observed
        .cluster
        .stop()
        .filter(|_| observed.restore.is_none())
    {
        let progress = steps::stop::next(&inventory, &assessment.members, &stop, now);
        return Plan {
            status: status::while_stopped(observed, &progress, now),
            actions: progress.actions,
            to_examine: vec![],
            requeue_after: match stop.phase().has_deadline() {
                true => intervals.starting,
                false => intervals.unready,
            },
        };
    }
    let expiry = rollback::expiry(observed).filter(|_| has_finalizer(observed));
    // Each of these two needs the cluster as it was read.
    let mut actions =
        Vec::from_iter(expiry.or_else(|| approval::expire(&inventory, &assessment.selection)));
    actions.extend(actions::of(&inventory, &assessment, now));
    if actions.is_empty() && !status.blockers.iter().any(queries::is_for_gate) {
        status.blockers.extend(gates_still_needed(observed, now));
    }
    Plan {
        actions,
        to_examine: to_examine(&assessment),
        requeue_after: requeue_after(observed, &assessment, &status, intervals, now),
        status,
    }
}

/// The blockers of changes that have passed the gates, but cannot act yet. The gates are checked only for a blocker,
/// so without these the status would alternate between open and unchecked gates.
fn gates_still_needed(observed: &Observed, now: Timestamp) -> Vec<BlockerStatus> {
    if observed
        .workload
        .view()
        .is_none_or(|it| it.gates.is_empty())
    {
        return vec![];
    }
    let mut unchecked = observed.clone();
    if let Workload::Reachable(view) = &mut unchecked.workload {
        view.gates.clear();
    }
    let blocked = assess(&Inventory::of(&unchecked), now).rollout.blocked;
    let blockers = blocked.iter().map(rollout::Blocked::status);
    blockers.filter(queries::is_for_gate).collect()
}

fn to_examine(assessment: &Assessment) -> Vec<MachineName> {
    let is_activated = |name: &MachineName| {
        assessment.rollout.moves.iter().any(|(machine, step)| {
            machine == name && matches!(step, Move::Activate(check, _) | Move::Restart(_, check, _) if !check.has_passed())
        })
    };
    let members = assessment.members.iter();
    let serving = members.filter(|it| it.is_comparable());
    serving
        .map(|it| it.machine.clone())
        .filter(is_activated)
        .collect()
}

#[cfg(test)]
mod tests;
