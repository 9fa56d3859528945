//! Timers and counters of one run. Losing them costs time or a repeated call, never safety.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::action::{Action, Call, Outcome};

/// The subjects of waiting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Topic {
    Api,
    Gate,
    Drain,
    Effect,
    Boot,
    Ready,
    Flux,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Memory {
    /// Since when something is waited for, by node. Each call but an eviction clears them all.
    timers: BTreeMap<(String, Topic), Duration>,
    /// The calls that were taken, or may have been.
    history: Vec<(Action, Outcome)>,
    /// The last action, if it succeeded and nothing was waited for since.
    pub(super) latest: Option<Action>,
    /// An action that has failed for good, and why.
    pub(super) failure: Option<(Action, String)>,
}

/// How often a call is made before it is given up.
pub(super) const ATTEMPTS: usize = 4;

impl Memory {
    pub(super) fn record(&mut self, action: &Action, outcome: Outcome) {
        self.latest = (outcome == Outcome::Done).then(|| action.clone());
        if let Outcome::Failed(why) = &outcome {
            self.failure = Some((action.clone(), why.clone()));
        }
        // Evictions are bounded by the timer of the drain, all other calls by their number.
        if !matches!(action.call, Call::Evict(_)) {
            self.timers.clear();
            self.history.push((action.clone(), outcome));
        }
    }

    /// For how long this has been waited for.
    pub(super) fn waited(&mut self, node: &str, topic: Topic, now: Duration) -> Duration {
        now.saturating_sub(*self.timers.entry((node.to_owned(), topic)).or_insert(now))
    }

    pub(super) fn restart(&mut self, node: &str, topic: Topic) {
        self.timers.remove(&(node.to_owned(), topic));
    }

    /// The calls to a node that were made, with their outcomes.
    pub(super) fn calls(&self, node: &str) -> impl Iterator<Item = (&Call, &Outcome)> {
        let own = self.history.iter().filter(move |(it, _)| it.node == node);
        own.map(|(action, outcome)| (&action.call, outcome))
    }

    /// Whether such a call may have been taken by the node.
    pub(super) fn has_sent(&self, node: &str, is_it: impl Fn(&Call) -> bool) -> bool {
        self.calls(node).any(|(call, _)| is_it(call))
    }

    /// Whether the node has taken the call.
    pub(super) fn has_done(&self, node: &str, call: &Call) -> bool {
        self.calls(node).any(|it| it == (call, &Outcome::Done))
    }

    /// Whether any node has taken the call.
    pub(super) fn any_has_done(&self, call: &Call) -> bool {
        let mut history = self.history.iter();
        history.any(|(it, outcome)| it.call == *call && *outcome == Outcome::Done)
    }
}
