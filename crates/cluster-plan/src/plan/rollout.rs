//! Chooses the next steps of a rollout.
//!
//! The first configuration of a machine is applied as soon as it is its turn to [join](joining):
//! nothing runs there that could break. A machine that runs something goes through [`Stage`]s: the
//! wanted revision is copied to every machine before the first is touched; then workers are
//! changed within their budget and control planes one at a time; a machine that fails stops the
//! rollout and goes back to what it ran.
//!
//! The stage of a machine follows from its configuration, the annotations on it and its Node, and from
//! nothing that a process remembers.
//!
//! - [`stage`]: the stage of a machine
//! - [`failure`]: failures of machines
//! - [`order`]: the order of the roles, and refused changes of the Kubernetes version
//! - [`workers`], [`control_plane`]: the machines that may be changed now
//! - [`drain`]: drains Nodes
//! - [`joining`], [`departure`]: machines that join and leave

mod control_plane;
mod departure;
mod drain;
mod failure;
mod joining;
mod order;
mod stage;
mod workers;

use k8s_openapi::jiff::Timestamp;
use nico_api::kubernetes_cluster::{FailurePolicy, RolloutOrder, RolloutStrategy};
use nico_api::names::MachineName;

use crate::action::Action;
use crate::observed::Workload;
use crate::role::Role;

use super::marks::Failure;
use super::readiness::{ConfigurationState, Member, Obstacle};

pub use departure::Leaving;
pub use order::Order;
pub use stage::Stage;

/// What a rollout that failed waits for.
pub const WAY_ON: &str = "another commit, a change of the spec, or a new value of the annotation nio.homystack.com/reconcile-at on the KubernetesCluster";

/// Everything that decides what a rollout does.
#[derive(Clone, Copy, Debug)]
pub struct Situation<'a> {
    /// The machines, in the order in which they were chosen.
    pub members: &'a [Member],
    /// The machines that have a configuration and are no part of the cluster any more.
    pub leaving: &'a [Leaving],
    /// Whether every machine that the user asks for is held.
    pub is_complete: bool,
    /// What the cluster says of itself.
    pub workload: &'a Workload,
    /// How the user wants changes rolled out.
    pub strategy: &'a RolloutStrategy,
    /// Names this rollout: another commit, another strategy or a request to try again makes it
    /// another one, for which earlier failures do not count.
    pub attempt: &'a str,
    /// Whether it is known what the machines should run. If not, this is about the last rollout.
    pub is_resolved: bool,
    /// Which role went first in this rollout until now.
    pub order_so_far: Option<RolloutOrder>,
    /// Whether no other machine may be taken in hand.
    pub paused: bool,
    /// The time.
    pub now: Timestamp,
}

impl Situation<'_> {
    /// Why nothing that works may be taken in hand: it is not sure how the cluster is.
    fn doubt(&self) -> Option<String> {
        self.workload.doubt(self.now)
    }
}

/// What a rollout does now, and what it says.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Step {
    /// What is done with which machine, in this order.
    pub moves: Vec<(MachineName, Move)>,
    /// Machines that were taken in hand and are not back.
    pub in_hand: Vec<MachineName>,
    /// What it waits for, a sentence each.
    pub waits_for: Vec<String>,
    /// What a person should know about what it does, a sentence each.
    pub remarks: Vec<String>,
    /// Where the rollout stands.
    pub state: State,
    /// Which role goes first, once that is decided.
    pub order: Option<Order>,
}

/// Where a rollout stands.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum State {
    /// Every machine runs what is wanted, or is about to for the first time.
    #[default]
    Finished,
    /// The wanted revision is copied to the machines; none is touched yet.
    Staging,
    /// Machines are changed, one after the other.
    Changing,
    /// The cluster could not bear that the next machine goes down.
    Unhealthy,
    /// Pods cannot be moved away from the machine in hand.
    DrainBlocked,
    /// Every machine runs what is wanted, and others are on their way out.
    Leaving {
        /// Whether Pods cannot be moved away from one of them.
        is_drain_blocked: bool,
    },
    /// Nothing is begun because the user says so.
    Paused,
    /// A machine failed.
    Failed {
        /// The machine.
        machine: MachineName,
        /// How.
        failure: Failure,
    },
    /// The change is not one that rolls out by itself.
    Refused(String),
}

/// What is done with one machine.
#[derive(Clone, Debug, PartialEq)]
pub enum Move {
    /// It gets its first configuration.
    Create,
    /// It works and lost its configuration, which is made again and waits on it. Kubernetes deletes what was
    /// restored from a backup with the owner that it had.
    TakeUp,
    /// Its first configuration is copied to it and waits there for its turn to join.
    Prepare,
    /// Its first configuration, which waited, is activated.
    Join,
    /// Its first configuration, which never worked, is brought to the wanted revision.
    Correct,
    /// It is told what changes nothing on it: of another server to join, should it start with an empty disk,
    /// or of the copy of a Secret that it has.
    Inform,
    /// What it was held with is taken back: it runs the wanted revision.
    Return,
    /// The wanted revision is copied to it and waits there.
    Stage,
    /// The wanted revision is activated.
    Activate,
    /// It is back: the notes about it are removed.
    Settle,
    /// It failed and goes back to what it ran before.
    RollBack(Failure),
    /// It failed and stays as it is.
    NoteFailure(Failure),
    /// It leaves: its configuration is taken off.
    Remove,
    /// Something is done with its Node, which takes no configuration to decide: a drain, an eviction, the end of a
    /// drain, the removal of the Node.
    Act(Action),
}

/// A member, and where it stands.
#[derive(Clone, Debug)]
struct Placed<'a> {
    member: &'a Member,
    stage: Stage,
}

impl Placed<'_> {
    fn is_of(&self, role: Role) -> bool {
        self.member.role == role
    }

    /// Whether the closure can be waited for: a machine that is down and does not answer holds
    /// nobody up.
    fn holds_staging_up(&self) -> bool {
        match self.stage {
            Stage::Outdated => true,
            Stage::Staging => {
                let is_unreachable = self
                    .member
                    .progress()
                    .is_some_and(|progress| progress.obstacle == Obstacle::Unreachable);
                self.member.is_alive() || !is_unreachable
            }
            _ => false,
        }
    }
}

/// Decides what a rollout does now.
///
/// Pure: the same situation gives the same step.
pub fn next_step(situation: &Situation<'_>) -> Step {
    let placed: Vec<Placed<'_>> = situation
        .members
        .iter()
        .map(|member| Placed {
            member,
            stage: stage::of(member, situation.attempt),
        })
        .collect();
    let mut step = Step {
        in_hand: placed
            .iter()
            .filter(|node| node.stage.is_in_hand())
            .map(|node| node.member.machine.clone())
            .collect(),
        ..Step::default()
    };
    let failed = placed.iter().find_map(|node| {
        let failure = failure::of(situation, node)?;
        Some((node.member.machine.clone(), failure))
    });
    if !situation.paused {
        step.join(situation, &placed);
    }
    for node in &placed {
        step.forget_earlier_installation(situation, node);
        step.go_on(situation, &placed, node, failed.is_some());
    }
    let is_finished = placed.iter().all(|node| !node.stage.is_part_of_a_change());
    if let Some((machine, failure)) = failed {
        step.state = State::Failed { machine, failure };
    } else if is_finished {
        step.state = State::Finished;
    } else if situation.paused && step.in_hand.is_empty() {
        step.state = State::Paused;
    } else if !situation.paused && situation.is_resolved {
        step.begin(situation, &placed);
    } else if step.state == State::Finished {
        step.state = State::Changing;
    }
    if !is_finished && !situation.is_resolved {
        let why = "no other machine is taken in hand before the source can be resolved";
        step.waits_for.push(why.to_owned());
    }
    departure::depart(&mut step, situation, &placed);
    step
}

impl Step {
    fn push(&mut self, node: &Placed<'_>, what: Move) {
        self.moves.push((node.member.machine.clone(), what));
    }

    /// First configurations, which disturb nobody, and whom machines join that lose their disk.
    fn join(&mut self, situation: &Situation<'_>, placed: &[Placed<'_>]) {
        let obstacle = joining::obstacle(placed);
        let follower = first_that_follows_a_secret(placed).map(|node| &node.member.machine);
        for node in placed {
            if node.member.has_to_learn() || follower == Some(&node.member.machine) {
                self.push(node, Move::Inform);
            }
            let is_to_join = match &node.member.configuration {
                ConfigurationState::Absent if node.stage == Stage::Joining => true,
                ConfigurationState::New(_) => !node.member.updated || node.member.is_held,
                _ => continue,
            };
            if let Some(why) = obstacle.as_ref().filter(|_| is_to_join) {
                let machine = &node.member.machine;
                self.waits_for
                    .push(format!("{machine} does not join yet: {why}"));
                continue;
            }
            let (what, wait) = joining::next(situation, placed, node);
            self.waits_for.extend(wait);
            if let Some(what) = what {
                self.push(node, what);
            }
        }
    }

    /// Removes the Node that a machine had before it was installed anew, or went back from joining.
    /// With it go the member of etcd and the password by which the machine was known, without which
    /// it is let in again.
    fn forget_earlier_installation(&mut self, situation: &Situation<'_>, node: &Placed<'_>) {
        let can_be_told = matches!(situation.workload, Workload::Answers(_));
        let is_empty = node.member.disk.is_new || joining::has_gone_back(node);
        let is_old = is_empty && !node.member.node_is_ready();
        if can_be_told && is_old {
            self.moves.extend(departure::deletion_of_node(node.member));
        }
    }

    /// Brings a machine on that was taken in hand.
    fn go_on(
        &mut self,
        situation: &Situation<'_>,
        placed: &[Placed<'_>],
        node: &Placed<'_>,
        is_halted: bool,
    ) {
        let drained = node.member.seen.as_ref().and_then(|seen| {
            let drain = seen.drain.as_ref()?;
            Some((seen, drain))
        });
        match node.stage {
            Stage::Draining if !is_halted => self.go_on_draining(situation, placed, node),
            Stage::Changing { .. } => self.go_on_changing(situation, node),
            _ => {
                let is_noted = node.member.marks.changing_since.is_some();
                let is_back =
                    matches!(node.stage, Stage::Arrived | Stage::Failed { is_back: true });
                if is_noted && is_back {
                    self.push(node, Move::Settle);
                }
                let can_be_told = matches!(situation.workload, Workload::Answers(_));
                let is_well = node.member.is_alive() && can_be_told;
                if let Some((seen, drain)) = drained.filter(|_| is_well) {
                    let restore = Action::RestoreNode {
                        machine: node.member.machine.clone(),
                        node: seen.name.clone(),
                        uncordon: drain.cordoned,
                    };
                    self.push(node, Move::Act(restore));
                }
            }
        }
    }

    fn go_on_draining(
        &mut self,
        situation: &Situation<'_>,
        placed: &[Placed<'_>],
        node: &Placed<'_>,
    ) {
        let Some(pods) = drain::remaining(situation, node.member) else {
            self.waits_for
                .push(format!("the Pods of {} are not known", node.member.machine));
            return;
        };
        if pods.is_empty() {
            // The drain took its time: another target may be on its way by now, and another
            // node may be down.
            let obstacle = match node.member.role {
                _ if placed.iter().any(Placed::holds_staging_up) => {
                    Some("not every machine is prepared yet".to_owned())
                }
                Role::ControlPlane => control_plane::obstacle(situation, placed, node),
                Role::Worker => workers::obstacle(situation, placed),
            };
            match obstacle {
                None => self.push(node, Move::Activate),
                Some(why) => self.waits_for.push(format!(
                    "{} is drained and waits: {why}",
                    node.member.machine
                )),
            }
            return;
        }
        if let Some(failure) = failure::of_drain(situation, node, &pods) {
            self.push(node, Move::NoteFailure(failure));
            return;
        }
        if !pods.waiting.is_empty() {
            self.waits_for
                .push(format!("draining {}: {}", node.member.machine, pods));
        }
        if pods.is_blocked {
            self.state = State::DrainBlocked;
        }
        self.moves
            .extend(drain::evictions(&pods, &node.member.machine));
    }

    fn go_on_changing(&mut self, situation: &Situation<'_>, node: &Placed<'_>) {
        let Some(failure) = failure::of(situation, node) else {
            let why = node
                .member
                .waits_for()
                .unwrap_or_else(|| "is being changed".to_owned());
            self.waits_for
                .push(format!("{} {why}", node.member.machine));
            return;
        };
        match situation.strategy.on_failure {
            FailurePolicy::Stop => {}
            FailurePolicy::RollBackNode if node.member.marks.previous().is_some() => {
                self.push(node, Move::RollBack(failure));
            }
            FailurePolicy::RollBackNode => self.push(node, Move::NoteFailure(failure)),
        }
    }

    /// Copies the wanted revision to the machines and, when it is everywhere, takes the next
    /// ones in hand.
    fn begin(&mut self, situation: &Situation<'_>, placed: &[Placed<'_>]) {
        for node in placed.iter().filter(|node| node.stage == Stage::Outdated) {
            let what = match &node.member.configuration {
                ConfigurationState::Absent => Move::TakeUp,
                _ if node.member.runs_wanted => Move::Return,
                _ => Move::Stage,
            };
            self.push(node, what);
        }
        let unstaged: Vec<&Placed<'_>> = placed
            .iter()
            .filter(|node| node.holds_staging_up())
            .collect();
        if !unstaged.is_empty() {
            if self.in_hand.is_empty() {
                self.state = State::Staging;
            }
            self.waits_for.extend(unstaged.iter().filter_map(|node| {
                let progress = node.member.progress()?;
                let machine = &node.member.machine;
                Some(format!("{machine} is not prepared: {}", progress.message))
            }));
            return;
        }
        if self.state == State::Finished {
            self.state = State::Changing;
        }
        let (wanted, so_far) = (situation.strategy.order, situation.order_so_far);
        let order = match order::decide(wanted, so_far, situation.members) {
            Ok(order) => order,
            Err(refusal) => {
                self.state = State::Refused(refusal);
                return;
            }
        };
        self.take_next(situation, placed, &order);
        self.order = Some(order);
    }

    fn take_next(&mut self, situation: &Situation<'_>, placed: &[Placed<'_>], order: &Order) {
        let is_control_plane_turn = is_turn_of(Role::ControlPlane, placed, order.first);
        let is_workers_turn = is_turn_of(Role::Worker, placed, order.first);
        let mut refusals = vec![];
        match control_plane::next(situation, placed, is_control_plane_turn) {
            Ok(Some(node)) => self.take(situation, node),
            Ok(None) => {}
            Err(why) => refusals.push(why),
        }
        if is_workers_turn {
            match workers::next(situation, placed) {
                Ok(nodes) => nodes
                    .into_iter()
                    .for_each(|node| self.take(situation, node)),
                Err(why) => refusals.push(why),
            }
        }
        self.remarks = control_plane::remarks(situation, placed, is_control_plane_turn);
        let takes_nothing = self.in_hand.is_empty() && self.moves.is_empty();
        if takes_nothing && !refusals.is_empty() {
            self.state = State::Unhealthy;
        }
        self.waits_for.extend(refusals);
    }

    fn take(&mut self, situation: &Situation<'_>, node: &Placed<'_>) {
        let begin = drain::begin(situation, node.member).map_or(Move::Activate, Move::Act);
        self.push(node, begin);
    }
}

/// The machine that gets copies of its Secrets next. One at a time, for the Secret may just have changed.
fn first_that_follows_a_secret<'a>(placed: &'a [Placed<'a>]) -> Option<&'a Placed<'a>> {
    let is_settled = |node: &&Placed<'_>| {
        node.stage == Stage::Current && node.member.configuration == ConfigurationState::Applied
    };
    let is_joining = |node: &Placed<'_>| node.stage == Stage::Joining;
    let are_all_settled = placed
        .iter()
        .all(|node| is_joining(node) || is_settled(&node));
    let mut followers = placed.iter().filter(is_settled);
    are_all_settled
        .then(|| followers.find(|node| node.member.follows_a_secret))
        .flatten()
}

/// Whether machines of the role may be taken in hand: the role that goes second waits until all
/// machines of the first are back, but for those that do not answer.
fn is_turn_of(role: Role, placed: &[Placed<'_>], first: RolloutOrder) -> bool {
    let first = match first {
        RolloutOrder::ControlPlaneFirst => Role::ControlPlane,
        RolloutOrder::WorkersFirst | RolloutOrder::Auto => Role::Worker,
    };
    role == first
        || placed
            .iter()
            .filter(|node| node.is_of(first))
            .all(|node| !node.stage.is_part_of_a_change() || node.stage == Stage::Staging)
}

#[cfg(test)]
mod tests;
