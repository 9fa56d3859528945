//! One look at the cluster, with the moves that all commands share: act, wait, stop, begin, pass the gate.

use std::time::Duration;

use super::memory::{ATTEMPTS, Memory, Topic};
use crate::action::{Action, Call, Next, Outcome, Stop};
use crate::cluster::{Cluster, Node};
use crate::gate::{self, Disruption};
use crate::note::{Note, Work};
use crate::preview::{Kind, Plan, Way};
use crate::refusals;
use crate::request::Request;

/// `Ok` goes on to the next step of the same turn; `Err` is the turn's decision.
pub(super) type Flow<T = ()> = Result<T, Next>;

pub(super) struct Turn<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) request: &'a Request,
    /// What the person has agreed to.
    pub(super) shown: &'a Plan,
    pub(super) memory: &'a mut Memory,
    pub(super) now: Duration,
    pub(super) is_interrupted: bool,
}

impl<'a> Turn<'a> {
    /// The nodes that were shown with steps, in their order.
    pub(super) fn planned(&self) -> Vec<&'a Node> {
        let (cluster, planned) = (self.cluster, self.shown.nodes.iter());
        planned.filter_map(|it| cluster.node(&it.name)).collect()
    }

    /// Those of them with a step of that kind.
    pub(super) fn planned_with(&self, kind: Kind) -> Vec<&'a Node> {
        let mut planned = self.planned();
        planned.retain(|node| self.shown.way(&node.name, kind).is_some());
        planned
    }

    /// Makes calls to a node, unless one of them has been made too often.
    pub(super) fn act<T>(&self, node: &Node, calls: impl IntoIterator<Item = Call>) -> Flow<T> {
        let actions = Vec::from_iter(calls.into_iter().map(|call| action(node, call)));
        // The call that is given up is named, rather than the note before it.
        for action in actions.iter().rev() {
            self.check_attempts(node, &action.call)?;
        }
        Err(Next::Act(actions))
    }

    pub(super) fn check_attempts(&self, node: &Node, call: &Call) -> Flow {
        // A pull is repeated on purpose, so only those without an answer count.
        let counts = |outcome: &Outcome| {
            *outcome != Outcome::Done || !matches!(call, Call::PullInstaller(_))
        };
        let earlier = self
            .memory
            .calls(&node.name)
            .filter(|it| it.0 == call && counts(it.1));
        match earlier.skip(ATTEMPTS - 1).last() {
            None => Ok(()),
            Some((_, Outcome::Unknown(why))) => self.fail(node, format!("cannot {call}: {why}")),
            Some(_) => self.fail(node, format!("cannot {call}: the call had no effect")),
        }
    }

    /// Makes a call, unless the node has taken it in this run.
    pub(super) fn once(&self, node: &Node, call: Call) -> Flow {
        match self.memory.has_done(&node.name, &call) {
            true => Ok(()),
            false => self.act(node, [call]),
        }
    }

    /// Waits until `limit` is over, and passes from then on.
    pub(super) fn pause(
        &mut self,
        node: &str,
        topic: Topic,
        limit: Duration,
        reason: &str,
    ) -> Flow {
        if self.memory.waited(node, topic, self.now) >= limit {
            return Ok(());
        }
        Err(Next::Wait {
            reason: reason.to_owned(),
            meanwhile: Vec::new(),
        })
    }

    /// Gives the last call, of this run or of an earlier one, so long to show its effect.
    pub(super) fn await_effect(&mut self, limit: Duration, reason: &str) -> Flow {
        self.pause("", Topic::Effect, limit, reason)
    }

    /// Waits while a node has this trouble, which follows its name, and stops when it lasts.
    pub(super) fn await_end_of(
        &mut self,
        node: &Node,
        topic: Topic,
        trouble: Option<String>,
    ) -> Flow {
        let Some(trouble) = trouble else {
            return Ok(());
        };
        let limit = match topic {
            Topic::Boot => self.request.patience.boot,
            _ => self.request.patience.ready,
        };
        let reason = format!("{} {trouble}", node.name);
        self.pause(&node.name, topic, limit, &reason)?;
        Err(Next::Stop(Stop {
            suspect: Some(node.name.clone()),
            ..self.stop(reason)
        }))
    }

    /// Waits for the Kubernetes API, which has the notes and the Lease.
    pub(super) fn await_api(&mut self) -> Flow {
        let Some(error) = &self.cluster.api_error else {
            return Ok(());
        };
        let reason = format!("the Kubernetes API is unreachable: {error}");
        self.pause("", Topic::Api, self.request.patience.boot, &reason)?;
        let suspect = self.cluster.control_planes().find(|it| it.host().is_some());
        Err(Next::Stop(Stop {
            suspect: suspect.map(|node| node.name.clone()),
            ..self.stop(reason)
        }))
    }

    /// Passes when new work may begin: nobody has interrupted, and nothing is refused.
    pub(super) fn begin(&self) -> Flow {
        let interrupted = self.is_interrupted.then(|| "interrupted".to_owned());
        let reason = interrupted.or_else(|| self.refusal());
        reason.map_or(Ok(()), |reason| Err(Next::Stop(self.stop(reason))))
    }

    /// The first thing that is refused now, or else was when the plan was shown.
    pub(super) fn refusal(&self) -> Option<String> {
        // A node that is silent for a moment is a matter for the gate, which waits.
        let answers = |name: &str| self.cluster.node(name).is_some_and(|it| !it.is_off());
        let mut refusals = refusals::all(self.cluster, self.request).into_iter();
        match refusals.find(|it| it.node.as_deref().is_none_or(answers)) {
            Some(refusal) => Some(refusal.to_string()),
            None => self
                .shown
                .refusals
                .first()
                .map(|it| format!("the rest of the plan was refused: {it}")),
        }
    }

    /// Passes when the gate is open, and waits for a while when it is not.
    pub(super) fn pass_gate(&mut self, node: &Node, disruption: Disruption) -> Flow {
        let doubts = gate::doubts(self.cluster, self.request, node, disruption);
        if doubts.is_empty() {
            return Ok(());
        }
        let reason = format!("{} is blocked: {}", node.name, doubts.join("; "));
        self.pause(
            &node.name,
            Topic::Gate,
            self.request.patience.ready,
            &reason,
        )?;
        Err(Next::Stop(self.stop(reason)))
    }

    /// Stops because of a node.
    pub(super) fn fail<T>(&self, node: &Node, reason: impl AsRef<str>) -> Flow<T> {
        let reason = format!("{}: {}", node.name, reason.as_ref());
        Err(Next::Stop(self.stop(reason)))
    }

    /// An end, which takes back our cordons except where a reboot was asked for.
    pub(super) fn stop(&self, reason: String) -> Stop {
        let ours = self.cluster.nodes.iter().filter(|it| self.is_in_hand(it));
        let cleanup = ours.filter_map(|node| {
            let note = node.note().filter(|note| !note.rebooting)?;
            let kept = set_aside(note);
            (kept.as_ref() != Some(note)).then(|| action(node, write(node, kept)))
        });
        Stop {
            reason,
            cleanup: cleanup.collect(),
            ..Stop::default()
        }
    }

    /// Whether this run is to finish the work that is noted on a node, whoever has noted it.
    pub(super) fn is_in_hand(&self, node: &Node) -> bool {
        let is_resumed = self.shown.way(&node.name, Kind::Resume).is_some();
        node.note().is_some() && (is_resumed || self.is_agreed(node))
    }

    /// Whether the work that is noted on a node is a step that was shown for it.
    pub(super) fn is_agreed(&self, node: &Node) -> bool {
        let kind = match self.request.goal.work() {
            Some(Work::Upgrade) => Kind::Upgrade,
            Some(Work::Apply) => Kind::Config,
            Some(Work::Rollback) => Kind::Rollback,
            Some(Work::Reset | Work::Rejoin) => Kind::Reset,
            None => return false,
        };
        self.request.continues(node) && self.shown.way(&node.name, kind) >= Some(Way::Reboot)
    }
}

/// What stays of a note when its run ends: no cordon, and nothing at all before an installation.
pub(super) fn set_aside(note: &Note) -> Option<Note> {
    note.is_committed().then(|| Note {
        cordoned: false,
        ..note.clone()
    })
}

pub(super) fn action(node: &Node, call: Call) -> Action {
    Action {
        node: node.name.clone(),
        call,
    }
}

/// Replaces the note that a node has now.
pub(super) fn write(node: &Node, note: Option<Note>) -> Call {
    replace(node.note(), note)
}

pub(super) fn replace(was: Option<&Note>, note: Option<Note>) -> Call {
    Call::Note {
        was: was.cloned().map(Box::new),
        note: note.map(Box::new),
    }
}
