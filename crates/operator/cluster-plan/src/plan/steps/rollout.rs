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
//! - [`phases`]: the sequence that an [`update`], the [`restarts`] and a [`departure`] share, with their [`drain`] and
//!   their [`health`] check
//! - [`evictions`], [`left`]: the Pods that a drain keeps, holds back or waits for; [`recovery`]: their workloads afterwards
//! - [`turns`]: the next machines; [`permits`]: operations, and changes that are late
//! - [`failure`]: failed updates; [`blame`], [`late_failures`]: those found later, which also undo a [`superseded`] update
//! - [`state`]: the state of the rollout
//! - [`joining`], [`join_operations`], [`leftovers`], [`reconfigure`]: new machines, and their join targets
//! - [`membership`], [`defragmenting`]: the changes of etcd
//! - [`trials`]: the verdict on a system that has booted once
//! - [`nodes`]: labels, annotations and taints; [`registration`]: members that have lost their Node
//! - [`power`], [`remediation`]: machines that are switched off, and the repair of unhealthy ones, with its [`cuts`] and the machines that it
//!   has [`replaced`]
//! - [`conversion`]: the action for each [`Move`]

mod blame;
pub(crate) mod conversion;
mod cuts;
mod defragmenting;
mod departure;
mod drain;
mod evictions;
mod failure;
mod health;
mod join_operations;
mod joining;
mod late_failures;
mod left;
mod leftovers;
mod membership;
mod nodes;
mod permits;
mod phases;
mod power;
mod reconfigure;
mod recovery;
mod registration;
mod remediation;
mod replaced;
mod restarts;
mod side_effects;
mod state;
mod superseded;
mod trials;
mod turns;
mod update;

use k8s_openapi::jiff::Timestamp;
use nico_api::kubernetes_cluster::{Change, DisturbedWorkload, VersionChange};
use nico_api::machine_operation::OperationType;
use nico_api::names::MachineName;
use nico_api::node_change::Failure;
use nico_api::node_change::health_check::HealthCheck;
use nico_api::remediation::Record;
use nico_etcd::MemberId;

use crate::action::{Action, NodeEdit, NodeRemoval};

use crate::plan::desired::restart::{Need, Outcome};
use crate::plan::known::disruptive_operation::Operation;
use crate::plan::known::readiness::MachineState;
use crate::plan::permitted::{blocker, disruption};

pub use crate::plan::permitted::blocker::{Blocked, Blocker};
pub use crate::plan::permitted::disruption::Permit;
pub use crate::plan::permitted::harmless::{Harm, harm};
pub use crate::plan::permitted::input::RolloutInput;
pub use crate::plan::permitted::order::Order;
pub use crate::plan::permitted::stage::Stage;
pub use state::State;

use crate::plan::permitted::cluster::ClusterState;
use crate::plan::permitted::disruption::Disruption;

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
    /// An unsupported change of the Kubernetes version that no user has confirmed.
    pub version_change: Option<VersionChange>,
    /// The machines on which the requested restart has just succeeded or failed.
    pub restarts: Vec<Outcome>,
    /// The workloads that drains have disturbed.
    pub disturbed: Vec<DisturbedWorkload>,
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
    /// Accepts a staged revision that changes nothing on the host.
    Record,
    /// Activates the desired revision, with the health check that follows.
    Activate(HealthCheck, Permit),
    /// Creates a MachineOperation that restarts the machine, with the health check that follows.
    Restart(Need, HealthCheck, Permit),
    /// Lets a change continue that has outlasted its permit.
    Renew(Permit),
    /// Gives the machine's Node a taint that evicts Pods.
    Taint(NodeEdit, Permit),
    /// Creates a MachineOperation that repairs the machine, at most once for the same time.
    Repair(Repair, Timestamp),
    /// Stores the progress of a remediation.
    RecordRemediation(Record),
    /// Approves an operation.
    Approve(Box<Operation>, Permit),
    /// Stores the progress of the health check.
    RecordHealth(HealthCheck),
    /// Starts the timeout and the health check of the update anew.
    RestartCheck,
    /// Completes the update, and removes its annotations. A node that was compared keeps its previous spec.
    Complete,
    /// Removes the previous spec and any earlier failure, because the rollout has ended.
    ForgetPrevious,
    /// Records a failure, and rolls back to the previous revision.
    /// Without a permit, a host that has to restart for it waits.
    RollBack(Failure, Option<Permit>),
    /// Makes the system of the trial boot with this ID the default.
    KeepTrial(String),
    /// Reboots the host from the trial boot with this ID into its previous system.
    FallBack(String, Permit),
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

/// An operation with which NICO repairs a machine.
#[derive(Clone, Debug, PartialEq)]
pub enum Repair {
    /// Takes the machine down.
    Disrupt(OperationType, Permit),
    /// Switches on the machine, or a spare.
    PowerOn(MachineName),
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
        if let Move::Activate(..) | Move::RollBack(_, Some(_)) | Move::Renew(_) | Move::FallBack(..) =
            step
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

    /// Whether the plan already has a step for the machine, which a second write of its configuration could undo.
    fn has_move(&self, machine: &MachineState) -> bool {
        let mut moves = self.moves.iter();
        moves.any(|(name, step)| {
            *name == machine.machine
                && !matches!(
                    step,
                    Move::Act(Action::EditNode { .. } | Action::DistrustPower { .. })
                        | Move::RecordRemediation(_)
                )
        })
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
    let failure = failure::of_rollout(input, &nodes);
    planner
        .blocked
        .extend(input.unreadable.map(|blocker| Blocked {
            machine: None,
            change: Change::Update,
            blocker: blocker.clone(),
        }));
    for machine in input.machines {
        planner.block(machine, Change::Update, blocker::any_unreadable(machine));
    }
    // The steps share one budget and one quorum, and each check counts what the steps before it have begun. So the order is
    // also the priority.

    // 1. Records and permits. They write back a configuration's current spec, which would overwrite a new one from a later step.
    health::record(&mut planner);
    permits::renew(&mut planner);

    // 2. Members come before disruptions, because they add capacity and votes. A join needs a current join target.
    reconfigure::plan(&mut planner);
    joining::plan(&mut planner);

    // 3. Restarts, requested drains and taints, by urgency: certificates expire, and a user waits. They mark their Nodes as in use,
    //    because the next step uncordons all others.
    let restarts = restarts::plan(&mut planner, failure.is_some());
    power::plan(&mut planner);
    nodes::plan(&mut planner);

    // 4. Updates that have begun end before others begin.
    update::advance(&mut planner, failure.is_some());

    // 5. Repairs, from the most specific cause to the least: a commit, a trial boot, a lost Node, the machine. Each leaves a machine alone
    //    that has a step already.
    late_failures::judge(&mut planner);
    if let Some(failure) = &failure {
        late_failures::revert(&mut planner, failure);
    }
    trials::judge(&mut planner);
    registration::plan(&mut planner);
    remediation::plan(&mut planner, failure.is_some());

    // 6. New disruptions. A user's operation goes first, or it would wait for the whole rollout.
    permits::approve(&mut planner);
    let order = match failure {
        None => turns::start(&mut planner),
        Some(_) => None,
    };
    if matches!(order, Some(Err(_)))
        || failure.is_some()
        || input.halt().or(input.unapproved_settings()).is_some()
    {
        turns::reinstate(&mut planner);
    }

    // 7. Removals and upkeep can wait, and so take what is left. A departure has the first claim on the one etcd member that a
    //    plan may remove.
    departure::plan(&mut planner);
    replaced::keep_out(&mut planner);
    defragmenting::approve(&mut planner);
    membership::clean_up(&mut planner);
    join_operations::clean_up(&mut planner);

    // 8. These write only to configurations that no other step has touched.
    if let Some(failure) = &failure {
        recovery::follow(&mut planner, failure);
    } else {
        blame::judge(&mut planner);
        recovery::judge(&mut planner);
        blame::end_watch(&mut planner);
    }
    let in_progress = nodes.iter().filter(|node| node.stage.is_in_progress());
    let state = state::of(&planner.cluster, &planner.blocked, failure, order.as_ref());
    let version_change = order.clone().and_then(Result::err);
    let order = order.and_then(Result::ok);
    RolloutPlan {
        in_progress: in_progress.map(|it| it.machine.machine.clone()).collect(),
        remarks: order
            .iter()
            .flat_map(|order| turns::remarks(&planner.cluster, order))
            .chain(health::remarks(&planner.cluster))
            .chain(drain::remarks(input))
            .chain(crate::plan::known::settings::restarts(input.machines))
            .collect(),
        disturbed: recovery::records(&planner.cluster),
        moves: planner.moves,
        blocked: planner.blocked,
        state,
        order,
        version_change,
        restarts,
    }
}

#[cfg(test)]
pub(crate) mod tests;
