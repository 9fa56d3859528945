//! The requested outputs of all flakes and their results. Decides which outputs form the next group.

use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

use crate::capacity::{Capacity, Grant, MAX_GROUP};
use crate::request::{Entry, Evaluated, Request};

/// Time for which an unused flake is remembered.
const RETENTION: Duration = Duration::from_secs(3600);

/// An output in a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Member {
    pub(crate) output: String,
    pub(crate) disk_layout: bool,
}

/// Outputs that one process evaluates.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Group {
    pub(crate) members: Vec<Member>,
    pub(crate) grant: Grant,
}

/// The way in which the process of a group ended.
pub(crate) enum Outcome {
    /// The results, in the order of the members.
    Succeeded(Vec<Entry>),
    /// At least one output has an error.
    Failed,
    OutOfMemory,
    Killed,
    Canceled,
}

/// The next step for a caller.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Return(Evaluated),
    /// Evaluate this group, whose first member is the caller's output.
    Run(Group),
    /// Ask again when a group has ended.
    Wait,
}

pub(crate) struct Queue {
    capacity: Capacity,
    flakes: HashMap<String, Outputs>,
}

struct Outputs {
    by_name: BTreeMap<String, Output>,
    max_group: usize,
    used: Instant,
}

#[derive(Default)]
struct Output {
    /// The number of callers that wait for this output. An output without any is only expected.
    callers: usize,
    disk_layout: bool,
    is_running: bool,
    /// Whether the output was in a group that failed, and so may be the one with the error.
    is_suspect: bool,
    result: Option<Entry>,
}

impl Output {
    fn can_join_group(&self) -> bool {
        self.result.is_none() && !self.is_running && !self.is_suspect
    }
}

impl Outputs {
    fn has_callers(&self) -> bool {
        self.by_name.values().any(|it| it.callers > 0)
    }

    fn backlog(&self) -> usize {
        let counts = |it: &&Output| it.result.is_none() && (it.callers > 0 || !it.is_suspect);
        match self.has_callers() {
            true => self.by_name.values().filter(counts).count(),
            false => 0,
        }
    }
}

impl Queue {
    pub(crate) fn new(capacity: Capacity) -> Self {
        Self {
            capacity,
            flakes: HashMap::new(),
        }
    }

    /// Returns the result for a request if it is known.
    pub(crate) fn result(&self, flake: &str, request: &Request) -> Option<Evaluated> {
        let output = self.flakes.get(flake)?.by_name.get(&request.output)?;
        output.result.as_ref()?.answer(request.disk_layout)
    }

    /// Registers a caller, who must call [`leave`](Self::leave) later. Expected outputs that are new are added
    /// unless `is_cached` returns true for them.
    pub(crate) fn enter(
        &mut self,
        flake: &str,
        request: &Request,
        is_cached: impl Fn(&str) -> bool,
        now: Instant,
    ) {
        self.flakes
            .retain(|_, it| now.duration_since(it.used) < RETENTION || it.has_callers());
        let outputs = self.flakes.entry(flake.to_owned()).or_insert(Outputs {
            by_name: BTreeMap::new(),
            max_group: MAX_GROUP,
            used: now,
        });
        outputs.used = now;
        let own = outputs.by_name.entry(request.output.clone()).or_default();
        own.disk_layout = request.disk_layout || own.disk_layout && own.callers > 0;
        own.callers += 1;
        for name in &request.expected {
            if !outputs.by_name.contains_key(name) && !is_cached(name) {
                let expected = Output {
                    disk_layout: request.disk_layout,
                    ..Output::default()
                };
                outputs.by_name.insert(name.clone(), expected);
            }
        }
    }

    pub(crate) fn leave(&mut self, flake: &str, output: &str) {
        let outputs = self.flakes.get_mut(flake);
        if let Some(output) = outputs.and_then(|it| it.by_name.get_mut(output)) {
            output.callers -= 1;
        }
    }

    /// Returns the next step for a caller that has entered. After [`Step::Run`], the caller must call
    /// [`finish`](Self::finish). `available` measures the memory in bytes.
    pub(crate) fn next(
        &mut self,
        flake: &str,
        request: &Request,
        available: impl FnOnce() -> u64,
        now: Instant,
    ) -> Step {
        if let Some(result) = self.result(flake, request) {
            return Step::Return(result);
        }
        let own = &self.flakes[flake].by_name[&request.output];
        if own.is_running || !self.capacity.has_free_core() {
            return Step::Wait;
        }
        let is_suspect = own.is_suspect;
        let backlog = self.flakes.values().map(Outputs::backlog).sum();
        let outputs = self.flakes.get_mut(flake).expect("the caller has entered");
        let mut candidates: Vec<_> = (outputs.by_name.iter_mut())
            .filter(|(name, it)| **name == request.output || !is_suspect && it.can_join_group())
            .collect();
        candidates.sort_by_key(|(name, it)| (**name != request.output, it.callers == 0));
        let most = candidates.len().min(outputs.max_group);
        let Some(grant) = self.capacity.grant(most, backlog, available(), now) else {
            return Step::Wait;
        };
        let members = candidates.into_iter().take(grant.outputs);
        let mut members: Vec<_> = members
            .map(|(name, output)| {
                output.is_running = true;
                Member {
                    output: name.clone(),
                    disk_layout: output.disk_layout,
                }
            })
            .collect();
        // A caller must not fail because of a disk layout that only another caller needs.
        members[0].disk_layout = request.disk_layout;
        Step::Run(Group { members, grant })
    }

    /// Records the end of a group. Members without a result are evaluated again if a caller waits for them.
    pub(crate) fn finish(&mut self, flake: &str, group: &Group, outcome: &Outcome, now: Instant) {
        self.capacity.release(group.grant);
        if matches!(outcome, Outcome::Killed) {
            self.capacity.raise_estimate(group.grant, now);
        }
        let Some(outputs) = self.flakes.get_mut(flake) else {
            return;
        };
        outputs.used = now;
        let size = group.members.len();
        if matches!(outcome, Outcome::Killed | Outcome::OutOfMemory) {
            outputs.max_group = outputs.max_group.min(size / 2).max(1);
        }
        for (index, member) in group.members.iter().enumerate() {
            let output = outputs.by_name.entry(member.output.clone()).or_default();
            output.is_running = false;
            match outcome {
                Outcome::Succeeded(entries) => output.result = entries.get(index).cloned(),
                Outcome::Failed => output.is_suspect = true,
                Outcome::OutOfMemory | Outcome::Killed | Outcome::Canceled => {}
            }
        }
    }

    /// Drops the results that refer to `derivation`.
    pub(crate) fn forget(&mut self, derivation: &str) {
        let refers = |it: &Entry| {
            it.evaluated.derivation == derivation
                || it.evaluated.disk_layout.as_deref() == Some(derivation)
        };
        for outputs in self.flakes.values_mut() {
            outputs.by_name.retain(|_, output| {
                let is_dropped = output.result.take_if(|it| refers(it)).is_some();
                !is_dropped || output.callers > 0 || output.is_running
            });
        }
    }
}

#[cfg(test)]
mod tests;
