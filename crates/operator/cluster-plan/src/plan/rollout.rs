//! Plans the next steps of a rollout.
//!
//! A new machine activates its first configuration as soon as it may [join](joining). A running
//! machine goes through [`Stage`]s: the desired revision is staged on every machine, then workers
//! are updated within `rollout.maxUnavailableWorkers`, and control plane nodes one at a time. A machine
//! that fails is rolled back, and stops the rollout.
//!
//! The stage of a machine follows from its configuration, the annotations on it, and its Node. The
//! planner keeps no state in memory.
//!
//! - [`input`], [`cluster`]: the state that the planner reads; [`stage`]: the stage of a machine
//! - [`disruption`]: the single check, with its [`restart_rules`], [`join_rules`] and [`removal_rules`]
//! - [`blocker`]: the reasons to wait
//! - [`update`], [`joining`], [`restarts`], [`departure`]: the changes; [`permits`]: operations, and changes that are late
//! - [`join_operations`]: the joins of hosts that need credentials; [`reconfigure`]: new join targets
//! - [`order`]: whether workers or control plane nodes are updated first; [`turns`]: the next machines
//! - [`health`]: the health check after a change; [`failure`]: failed updates; [`blame`]: those found later
//! - [`gates`]: the checks of the workloads before and after a change
//! - [`membership`]: the removal of etcd members; [`outage`]: repairs while no API server works
//! - [`drain`]: draining Nodes; [`leftovers`]: Nodes of earlier installations; [`state`]: the state of the rollout

mod blame;
mod blocker;
mod cluster;
mod defragmenting;
mod departure;
mod disruption;
mod drain;
mod failure;
mod gates;
mod health;
mod input;
mod join_operations;
mod join_rules;
mod joining;
mod leftovers;
mod membership;
mod order;
mod outage;
mod permits;
mod reconfigure;
mod removal_rules;
mod restart_rules;
mod restarts;
mod stage;
mod state;
mod turns;
mod update;

use nico_api::kubernetes_cluster::Change;
use nico_api::names::MachineName;
use nico_etcd::MemberId;

use crate::action::{Action, NodeRemoval};

use super::annotations::Failure;
use super::disruptive_operation::Operation;
use super::health_check::HealthCheck;
use super::readiness::MachineState;
use super::restart::{Need, Outcome};

pub use blocker::{Blocked, Blocker, SOAKING, VERIFYING};
pub use disruption::Permit;
pub use input::RolloutInput;
pub use order::Order;
pub use stage::Stage;
pub use state::State;

use cluster::ClusterState;
use disruption::Disruption;

/// The changes that retry a failed rollout, worded to follow "waiting for".
pub const RETRY_HINT: &str =
    "a new commit, a change to the spec, `nico rollback`, or a retry with `nico reconcile CLUSTER`";

/// The next steps of a rollout, and its state.
#[derive(Clone, Debug, PartialEq)]
pub struct RolloutPlan {
    /// The steps, in order.
    pub moves: Vec<(MachineName, Move)>,
    /// The machines whose update is in progress.
    pub in_progress: Vec<MachineName>,
    /// The blocked changes, with their reasons.
    pub blocked: Vec<Blocked>,
    /// Warnings about the rollout, one sentence each.
    pub remarks: Vec<String>,
    /// The state of the rollout.
    pub state: State,
    /// The role that goes first, once that is decided.
    pub order: Option<Order>,
    /// The machines on which the requested restart has just succeeded or failed.
    pub restarts: Vec<Outcome>,
}

/// One step for one machine. A step that may disrupt the cluster carries a [`Permit`].
#[derive(Clone, Debug, PartialEq)]
pub enum Move {
    /// Creates the first configuration, which is activated at once.
    Create(Permit),
    /// Recreates the lost configuration of a running machine, without activating it. This happens after a
    /// restore from backup: Kubernetes garbage-collects objects that still reference their owner's old uid.
    Readopt,
    /// Stages the first configuration until it is the machine's turn to join.
    StageJoin,
    /// Activates the staged first configuration.
    Join(Permit),
    /// Creates a MachineOperation that gives the host credentials, with which it joins.
    RequestJoin {
        /// The control plane node that creates the credentials.
        through: MachineName,
        /// The number of the attempt, from 1.
        attempt: u32,
    },
    /// Replaces a first configuration that has never worked with the desired revision.
    ReplaceFirstRevision(Permit),
    /// Updates the join target, or the references to copies of Secrets. The generated flake restarts nothing for this.
    UpdateJoinTarget(Permit),
    /// Discards a staged revision, because the machine already runs the desired one.
    Unstage,
    /// Stages the desired revision.
    Stage,
    /// Activates the desired revision, with the health check that follows.
    Activate(HealthCheck, Permit),
    /// Creates a MachineOperation that restarts the machine, with the health check that follows.
    Restart(Need, HealthCheck, Permit),
    /// Lets a change continue that has outlasted its permit.
    Renew(Permit),
    /// Approves an operation.
    Approve(Operation, Permit),
    /// Stores the progress of the health check.
    RecordHealth(HealthCheck),
    /// Completes the update, and removes its annotations. A node that was compared keeps its previous spec.
    Complete,
    /// Removes the previous spec and any earlier failure, because the rollout has ended.
    ForgetPrevious,
    /// Records a failure, and rolls back to the previous revision.
    /// Without a permit, a host that has to restart for it waits.
    RollBack(Failure, Option<Permit>),
    /// Records a failure, and leaves the machine as it is.
    RecordFailure(Failure),
    /// Deletes the configuration of a leaving machine.
    Remove(Permit),
    /// Deletes the machine's Node.
    DeleteNode(NodeRemoval, Permit),
    /// Releases the claim on the Machine.
    Release,
    /// Removes another machine's etcd member through this machine.
    RemoveEtcdMember {
        /// The member's ID.
        id: MemberId,
        /// The member's name.
        name: String,
        /// The permit.
        permit: Permit,
    },
    /// Performs an action that needs neither a configuration nor a permit.
    Act(Action),
}

/// Collects the steps and blockers of one plan.
struct Planner<'a> {
    cluster: ClusterState<'a>,
    moves: Vec<(MachineName, Move)>,
    blocked: Vec<Blocked>,
    /// The etcd member that this plan removes. etcd changes one member at a time.
    removes: Option<MemberId>,
}

impl Planner<'_> {
    fn push(&mut self, machine: &MachineState, step: Move) {
        // Later checks of this plan count the activation.
        if let Move::Activate(..) | Move::RollBack(_, Some(_)) | Move::Renew(_) = step
            && let Some(node) = self.cluster.nodes.iter_mut().find(|it| it.is(machine))
        {
            node.is_activating = true;
            if node.stage == Stage::Draining {
                let since = self.cluster.input.now;
                node.stage = Stage::Changing { since };
            }
        }
        self.moves.push((machine.machine.clone(), step));
    }

    /// Whether the machine's update has started and is not complete.
    fn is_in_update(&self, machine: &MachineState) -> bool {
        (self.cluster.node(machine)).is_some_and(|it| it.stage.is_in_progress())
    }

    /// Runs the disruption check, and reports its blockers.
    fn permit(
        &mut self,
        machine: &MachineState,
        change: Change,
        what: Disruption<'_>,
    ) -> Option<Permit> {
        let checked = disruption::check(&self.cluster, what);
        checked
            .map_err(|blockers| self.block(machine, change, blockers))
            .ok()
    }

    fn block(
        &mut self,
        machine: &MachineState,
        change: Change,
        blockers: impl IntoIterator<Item = Blocker>,
    ) {
        // A machine that stays is not removed itself: it runs a user's removal of an etcd member.
        let is_subject = change != Change::Remove || self.cluster.node(machine).is_none();
        let blocked = blockers.into_iter().map(|blocker| Blocked {
            machine: is_subject.then(|| machine.machine.clone()),
            change,
            blocker,
        });
        self.blocked.extend(blocked);
    }
}

/// Plans the next steps of a rollout. Pure: the same input gives the same plan.
pub fn plan(input: &RolloutInput<'_>) -> RolloutPlan {
    let mut planner = Planner {
        cluster: ClusterState::new(input),
        moves: vec![],
        blocked: vec![],
        removes: None,
    };
    let nodes = planner.cluster.nodes.clone();
    let failure = nodes.iter().find_map(|node| {
        let failure = failure::of(input, node)?;
        Some((node.machine.machine.clone(), failure))
    });
    // These two come first. Their moves write back a configuration's current spec, and would otherwise
    // overwrite a new spec from another move of this plan.
    health::record(&mut planner);
    permits::renew(&mut planner);
    reconfigure::plan(&mut planner);
    joining::plan(&mut planner);
    let restarts = restarts::plan(&mut planner, failure.is_some());
    update::advance(&mut planner, failure.is_some());
    permits::approve(&mut planner);
    let order = match failure {
        None => turns::start(&mut planner),
        Some(_) => None,
    };
    departure::plan(&mut planner);
    defragmenting::approve(&mut planner);
    membership::clean_up(&mut planner);
    join_operations::clean_up(&mut planner);
    if failure.is_none() {
        blame::judge(&mut planner);
        blame::end_watch(&mut planner);
    }

    let in_progress = nodes.iter().filter(|node| node.stage.is_in_progress());
    let state = state::of(&planner.cluster, &planner.blocked, failure, order.as_ref());
    let order = order.and_then(Result::ok);
    RolloutPlan {
        in_progress: in_progress.map(|it| it.machine.machine.clone()).collect(),
        remarks: order
            .iter()
            .flat_map(|order| turns::remarks(&planner.cluster, order))
            .chain(health::remarks(&planner.cluster))
            .collect(),
        moves: planner.moves,
        blocked: planner.blocked,
        state,
        order,
        restarts,
    }
}

#[cfg(test)]
pub(super) mod tests;
