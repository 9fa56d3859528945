//! One command as the executor runs it: it observes, decides, and makes one call at a time.

use std::collections::VecDeque;
use std::time::Duration;

use nico_talos_plan::{Action, Call, Cluster, Next, Outcome, Plan, Request, Run};

use crate::calls::KINDS;
use crate::invariants::{self, Broken};
use crate::world::{Repository, World};

/// The seconds after which a Lease that is not renewed may be taken.
pub(crate) const LEASE: u64 = 15;

/// A part of each reason to stop.
pub(crate) const STOPS: [&str; 19] = [
    "interrupted",
    "is blocked: ",
    "the drain did not finish",
    "has not come back",
    "Talos fell back",
    "to roll it back",
    "it cannot be rolled back",
    "not ready since the reboot",
    "the Kubernetes API is unreachable",
    "has reverted it",
    "has changed since the plan was shown",
    "cannot install",
    "cannot reboot",
    "the rest of the plan was refused",
    "an earlier operation is unfinished",
    "is not in maintenance mode",
    "is an etcd learner",
    "was removed from etcd",
    "did not boot its previous image",
];

/// The end of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum End {
    Done,
    /// With all that the person is told.
    Stopped(String),
}

pub(crate) struct Operator {
    id: usize,
    pub request: Request,
    /// As it was when the command began.
    pub repository: Repository,
    pub shown: Plan,
    run: Run,
    started: u64,
    pub wakes: u64,
    pub observed: u64,
    pub interrupted: Option<u64>,
    /// The last observation.
    view: Option<Cluster>,
    /// The calls that were answered.
    pub done: Vec<Action>,
    queue: VecDeque<Action>,
    /// The installation whose answer it waits for, and the boot in which that began.
    installing: Option<(Action, u32)>,
    /// The end that follows the queue.
    end: Option<End>,
    has_lease: bool,
}

impl Operator {
    /// Shows the plan. The Lease is not held yet, so the plan may be stale when the run begins.
    pub(crate) fn new(world: &mut World, id: usize, request: Request) -> Self {
        let shown = Plan::of(&world.observe(&world.repository), &request);
        let refusals = Vec::from_iter(shown.refusals.iter().map(ToString::to_string));
        world.tell(|| {
            let mut steps = Vec::new();
            for node in &shown.nodes {
                steps.extend(node.steps.iter().map(|it| (&node.name, it.kind, it.way)));
            }
            let (goal, nodes, accepted) = (request.goal, &request.nodes, &request.accepted);
            format!("[{id}] {goal:?} {nodes:?} accept {accepted:?}: {steps:?} {refusals:?}")
        });
        Self {
            id,
            run: Run::new(request.clone(), shown.clone()),
            end: (!shown.may_start()).then(|| End::Stopped(refusals.join("; "))),
            request,
            repository: world.repository,
            shown,
            started: world.now,
            wakes: world.now,
            observed: world.now,
            interrupted: None,
            view: None,
            done: Vec::new(),
            queue: VecDeque::new(),
            installing: None,
            has_lease: false,
        }
    }

    pub(crate) fn interrupt(&mut self, now: u64) {
        self.run.interrupt();
        self.interrupted.get_or_insert(now);
    }

    /// Whether the Node was Ready at the last observation.
    pub(crate) fn saw_ready(&self, node: usize) -> bool {
        let object = self
            .view
            .as_ref()
            .and_then(|it| it.nodes[node].object.as_ref());
        object.is_some_and(|it| it.is_ready)
    }

    pub(crate) fn is_between_calls(&self) -> bool {
        !self.queue.is_empty() && self.installing.is_none()
    }

    /// Lives for one second.
    pub(crate) fn tick(&mut self, world: &mut World) -> Result<Option<End>, Broken> {
        let holds = world.lease.is_some_and(|(holder, _)| holder == self.id);
        if holds && world.api_since.is_some_and(|since| since + 3 <= world.now) {
            world.lease = Some((self.id, world.now));
        }
        if world.now < self.wakes {
            return Ok(None);
        }
        world.steps += 1;
        self.wakes = world.now + 1;
        if let Some((action, boot)) = self.installing.take() {
            let has_ended = world.machines[world.index(&action.node)].boot == boot;
            let outcome = if has_ended {
                Outcome::Done
            } else {
                Outcome::Unknown("EOF".to_owned())
            };
            self.record(world, action, &outcome);
        } else if self.queue.is_empty()
            && let Some(end) = self.end.take()
        {
            world
                .lease
                .take_if(|it| it.0 == self.id && world.api_since.is_some());
            return Ok(Some(end));
        } else if !self.take_lease(world) {
            world.tell(|| format!("[{}] does not get the Lease", self.id));
            return Ok(Some(End::Stopped("somebody else is at work".to_owned())));
        } else if let Some(action) = self.queue.pop_front() {
            self.call(world, action)?;
        } else {
            self.decide(world)?;
        }
        Ok(None)
    }

    /// Calls are made under the Lease of their observation, or under none.
    fn take_lease(&mut self, world: &mut World) -> bool {
        let is_own = world.lease.is_some_and(|(holder, _)| holder == self.id);
        if !self.queue.is_empty() {
            return is_own || !self.has_lease;
        }
        self.has_lease = world.api_since.is_some();
        let is_free = world
            .lease
            .is_none_or(|(_, renewed)| renewed + LEASE < world.now);
        if self.has_lease && (is_own || is_free) {
            world.lease = Some((self.id, world.now));
        }
        !self.has_lease || is_own || is_free
    }

    fn decide(&mut self, world: &mut World) -> Result<(), Broken> {
        self.observed = world.now;
        let elapsed = Duration::from_secs(world.now - self.started);
        let view = self.view.insert(world.observe(&self.repository));
        match self.run.next(view, elapsed) {
            Next::Act(actions) => self.queue = actions.into(),
            Next::Wait { reason, meanwhile } => {
                world.tell(|| format!("[{}] waits: {reason}", self.id));
                self.queue = meanwhile.into();
                if self.queue.is_empty() {
                    self.wakes += world.below(8);
                }
            }
            Next::Stop(stop) => {
                world.tell(|| format!("[{}] stops: {}", self.id, stop.reason));
                world
                    .seen
                    .extend(STOPS.iter().filter(|it| stop.reason.contains(**it)));
                world.seen.extend(stop.is_late.then_some("late"));
                (self.queue, self.end) = (stop.cleanup.into(), Some(End::Stopped(stop.reason)));
            }
            Next::Done => {
                world.tell(|| format!("[{}] is done", self.id));
                invariants::of_success(world, self)?;
                self.end = Some(End::Done);
            }
        }
        Ok(())
    }

    fn call(&mut self, world: &mut World, action: Action) -> Result<(), Broken> {
        let (node, call) = (world.index(&action.node), &action.call);
        world.tell(|| format!("[{}] {}: {call:?}", self.id, action.node));
        invariants::of_intent(world, self, node, call)?;
        let fault = world.one_in(world.call_faults).then(|| world.below(5));
        let outcome = match fault {
            _ if !world.reaches(node, call) => Outcome::Unknown("unavailable".to_owned()),
            Some(0 | 1) => Outcome::Unknown("lost on its way".to_owned()),
            Some(2) => Outcome::Failed("refused".to_owned()),
            _ => {
                invariants::of_effect(world, self, node, call)?;
                let name = format!("{call:?}");
                world
                    .seen
                    .extend(KINDS.iter().filter(|it| name.starts_with(**it)));
                let outcome = world.perform(node, call, &self.repository);
                invariants::remember(world, self, node, call, &outcome);
                fault.map_or(outcome, |_| {
                    Outcome::Unknown("the answer is lost".to_owned())
                })
            }
        };
        let machine = &world.machines[node];
        match (call, &outcome, machine.installer) {
            (Call::Install(_), Outcome::Done, Some((.., ends))) => {
                (self.wakes, self.installing) = (ends, Some((action, machine.boot)));
            }
            _ => self.record(world, action, &outcome),
        }
        Ok(())
    }

    fn record(&mut self, world: &mut World, action: Action, outcome: &Outcome) {
        self.run.record(&action, outcome.clone());
        if *outcome != Outcome::Done {
            world.tell(|| format!("[{}]   {outcome:?}", self.id));
            return self.queue.clear();
        }
        // These take their time, so that nothing may rely on an observation before them.
        if matches!(
            action.call,
            Call::PullInstaller(_) | Call::PullComponent(_) | Call::Snapshot
        ) {
            self.wakes += world.below(20);
        }
        self.done.push(action);
    }
}
