//! One run of a command: from each look at the cluster to the next calls.
//!
//! The position is read from the machines and from the [`crate::Note`] of a Node, so a run may end
//! between any two calls. Time is an argument.

mod apply;
mod formation;
mod kubernetes;
mod memory;
mod reboot;
mod repair;
mod turn;
mod upgrade;
mod verification;

use std::time::Duration;

use crate::action::{Action, Next, Outcome, Stop};
use crate::cluster::Cluster;
use crate::preview::{Kind, Plan};
use crate::request::{Goal, Request};
use memory::Memory;
use turn::{Flow, Turn, action, set_aside, write};

/// A command on its way.
#[derive(Clone, Debug)]
pub struct Run {
    request: Request,
    shown: Plan,
    memory: Memory,
    is_interrupted: bool,
}

impl Run {
    /// A run that does what was shown, and nothing else.
    pub fn new(request: Request, shown: Plan) -> Self {
        Self {
            request,
            shown,
            memory: Memory::default(),
            is_interrupted: false,
        }
    }

    /// The command.
    pub fn request(&self) -> &Request {
        &self.request
    }

    /// Lets it end after the node in hand.
    pub fn interrupt(&mut self) {
        self.is_interrupted = true;
    }

    /// Takes note of an action that was tried.
    pub fn record(&mut self, action: &Action, outcome: Outcome) {
        self.memory.record(action, outcome);
    }

    /// What to do about a cluster that was just observed, `now` after the start of the run.
    pub fn next(&mut self, cluster: &Cluster, now: Duration) -> Next {
        let mut turn = Turn {
            cluster,
            request: &self.request,
            shown: &self.shown,
            memory: &mut self.memory,
            now,
            is_interrupted: self.is_interrupted,
        };
        let is_late = self.request.patience.total.is_some_and(|it| now >= it);
        match turn.decide() {
            Ok(()) => Next::Done,
            Err(Next::Wait { reason, .. }) if is_late => Next::Stop(Stop {
                is_late,
                ..turn.stop(reason)
            }),
            Err(next) => {
                if matches!(next, Next::Wait { .. }) {
                    self.memory.latest = None;
                }
                next
            }
        }
    }
}

impl Turn<'_> {
    fn decide(&mut self) -> Flow {
        if let Some((failed, why)) = &self.memory.failure {
            return Err(Next::Stop(self.after_failure(failed, why)));
        }
        let goal = self.request.goal;
        match goal {
            Goal::Plan => return Ok(()),
            Goal::ResetCluster => return self.reset_cluster(),
            _ => {}
        }
        // A node that is back comes first: its note keeps the gate closed for the others.
        let in_hand = self.cluster.nodes.iter().filter(|it| self.is_in_hand(it));
        if let Some(node) = in_hand.min_by_key(|node| !node.has_rebooted())
            && let Some(note) = node.note()
        {
            return self.finish(node, note);
        }
        if goal != Goal::Apply || self.shown.has(Kind::Resume) {
            self.await_api()?;
        }
        match (goal, goal.work()) {
            (Goal::Apply, _) => self.form().and_then(|()| self.apply()),
            (Goal::Upgrade, _) => self.upgrade(),
            (_, Some(work)) => self.repair(work),
            (_, None) => self.upgrade_kubernetes(),
        }?;
        match self.shown.refusals.is_empty() {
            true => Ok(()),
            false => self.begin(),
        }
    }

    /// A reboot that was refused does not come, so its node need not stay cordoned.
    fn after_failure(&self, failed: &Action, why: &str) -> Stop {
        let mut stop = self.stop(format!("{}: cannot {}: {why}", failed.node, failed.call));
        if let Some(node) = self
            .cluster
            .node(&failed.node)
            .filter(|_| failed.call.reboots())
            && let Some((host, note)) = node.host().zip(node.note())
            && note.rebooting
            && !host.has_rebooted_since(note)
            && !host.is_going_down()
        {
            let kept = set_aside(&reboot::before_the_call(host, note));
            stop.cleanup.push(action(node, write(node, kept)));
        }
        stop
    }
}
