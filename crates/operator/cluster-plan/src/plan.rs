//! Plans the next actions of a cluster and its status: pure functions over one snapshot.
//!
//! - [`queries`]: the queries to send to the workload cluster and the hosts
//! - [`inventory`]: the snapshot indexed by machine; [`etcd`]: the etcd members
//! - `assessment`: combines the following into the input of the rollout
//! - [`selection`]: selects machines, claims and releases them; `leaving`: those that are no longer selected
//! - `approval`: the removals that wait for a user; `takeover`: a running cluster of which NICO has no record
//! - [`installation`]: decides whether a machine may be wiped
//! - [`adoption`]: verifies the machines of a cluster that NICO did not create
//! - [`cluster_init`]: the init node, and the join targets of the other machines
//! - [`topology`]: generates `cluster.nix`, the file that lists the cluster's members
//! - [`configuration`]: the NixosConfiguration of each machine
//! - [`readiness`]: the state of each machine; [`identity`]: matches machines with Nodes;
//!   [`host`]: the state of a machine's host; `disk`: how it starts from an empty disk; [`drift`]: hosts that
//!   were changed by hand; [`disruptive_operation`]: reboots and restarts
//! - `facts`: whether a machine serves, is an etcd member, has data, and has joined; `evidence`: their input
//! - [`join`]: hosts that need credentials to join; `nodeless`: control plane machines without a Node
//! - [`health_check`]: the evidence that a node is healthy after a change; [`version`]: Kubernetes versions
//! - [`gate_check`]: the evidence that the workloads are healthy after a node's change
//! - [`renewal`]: replaces the published kubeconfig
//! - [`rollout`]: the next steps of a rollout; [`annotations`]: the annotations that store a rollout's
//!   progress; [`attempt`]: the hash that identifies a rollout; [`durations`]: how long an update took
//! - [`restart`]: the machines that need a restart; `certificates`: those whose certificates are due
//! - [`window`]: whether a maintenance window is open; `reboots`: the updates that may reboot their machine
//! - [`rollback`]: the pin to an earlier commit
//! - `backups`, `defragmentation`: when etcd gets them; `restore`: the cluster's part in a restore
//! - [`deletion`]: the deletion of a cluster; `recreation`: configurations that someone else has deleted
//! - [`actions`]: the ordered actions; `moves`, `operations`: those of the rollout; `requeue`: the next reconcile
//! - [`history`]: the last rollout; [`status`]: the new status
//!
//! The planner uses no async code, client, clock or randomness.

mod actions;
pub mod adoption;
pub mod annotations;
mod approval;
mod assessment;
pub mod attempt;
mod backups;
pub mod baseline;
mod certificates;
pub mod cluster_init;
pub mod configuration;
mod defragmentation;
pub mod deletion;
mod disk;
pub mod disruptive_operation;
pub mod drift;
pub mod durations;
pub mod etcd;
mod evidence;
mod facts;
pub mod gate_check;
pub mod health_check;
mod history;
pub mod host;
mod identity;
pub mod installation;
pub mod inventory;
pub mod join;
mod leaving;
mod listing;
mod lost_kubeconfig;
mod moves;
mod node_state;
mod nodeless;
mod operations;
mod progress;
pub mod queries;
pub mod readiness;
mod reboots;
mod recreation;
pub mod renewal;
mod requeue;
pub mod restart;
mod restore;
mod revision;
pub mod rollback;
pub mod rollout;
mod secret_actions;
pub mod selection;
pub mod status;
mod takeover;
pub mod topology;
mod version;
pub mod window;

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::kubernetes_cluster::{BlockerStatus, KubernetesClusterStatus};
use nico_api::labels;
use nico_api::names::MachineName;

use crate::action::Action;
use crate::observed::{Observed, Workload};

use inventory::Inventory;
use requeue::requeue_after;
use rollout::Move;

pub use assessment::{Assessment, assess};
pub use requeue::Intervals;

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
    if observed.other_server().is_some() {
        return Plan {
            actions: vec![],
            to_examine: vec![],
            requeue_after: intervals.ready,
            status,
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

fn has_finalizer(observed: &Observed) -> bool {
    observed
        .cluster
        .finalizers()
        .iter()
        .any(|finalizer| finalizer == labels::CLUSTER_FINALIZER)
}

#[cfg(test)]
mod tests;
