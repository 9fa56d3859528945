//! Places a machine on the steps of a rollout. Performs no I/O.

use jiff::Timestamp;
use nico_api::nixos_configuration::conditions::{BUILT, COPIED, EVALUATED};
use nico_api::nixos_configuration::{Attempt, Outcome, Step};
use nico_api::{NixosConfiguration, condition};
use nico_clusters::plan::annotations::RolloutAnnotations;
use nico_clusters::plan::health_check::Phase;
use nico_clusters::report::machine_state::{MachineState, ready_condition};
use nico_clusters::report::status::MachineReport;

/// The steps that a machine takes in a rollout, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    Evaluate,
    Build,
    Copy,
    Drain,
    Activate,
    Verify,
}

/// How a machine is doing at its stage. The order is that of importance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Status {
    Failed,
    Running,
    Waiting,
    Done,
}

/// The position of one machine in a rollout.
pub(super) struct Lane<'a> {
    pub(super) machine: &'a MachineReport,
    pub(super) stage: Stage,
    pub(super) status: Status,
    /// The whole message of a failure.
    pub(super) error: Option<String>,
    /// What the running stage reports, such as `45% of 1.2 GB, 80 MB/s`.
    pub(super) progress: Option<&'a str>,
    /// The time since which the Node has been healthy after its change.
    pub(super) healthy_since: Option<Timestamp>,
    /// The start of the attempt, and the ends of its evaluation, build and copy.
    marks: [Option<Timestamp>; 4],
}

impl Stage {
    pub(super) const ALL: [Self; 6] = [
        Self::Evaluate,
        Self::Build,
        Self::Copy,
        Self::Drain,
        Self::Activate,
        Self::Verify,
    ];

    pub(super) fn participle(self) -> &'static str {
        match self {
            Self::Evaluate => "evaluating",
            Self::Build => "building",
            Self::Copy => "copying to",
            Self::Drain => "draining",
            Self::Activate => "activating",
            Self::Verify => "verifying",
        }
    }

    fn of(step: Option<Step>) -> Self {
        match step {
            None | Some(Step::Source | Step::Files | Step::Evaluate) => Self::Evaluate,
            Some(Step::Build) => Self::Build,
            Some(Step::Copy | Step::Install) => Self::Copy,
            Some(Step::Activate | Step::Confirm | Step::Record) => Self::Activate,
        }
    }

    /// Parses the step of a rollout's failure.
    fn of_failure(step: &str) -> Self {
        match step {
            "Drain" => Self::Drain,
            "NodeReady" | "PodStart" => Self::Verify,
            _ => serde_json::from_value(step.into()).map_or(Self::Activate, Self::of),
        }
    }
}

impl<'a> Lane<'a> {
    /// `target` is the commit that is being rolled out.
    pub(super) fn of(
        machine: &'a MachineReport,
        configuration: Option<&'a NixosConfiguration>,
        target: &str,
    ) -> Self {
        let annotations = configuration
            .map(RolloutAnnotations::of)
            .unwrap_or_default();
        let ready = configuration.and_then(ready_condition);
        let is_applied = ready.is_some_and(|it| it.status == "True");
        let status = configuration
            .filter(|_| ready.is_some())
            .and_then(|it| it.status.as_ref());
        let attempt = status.and_then(|it| it.last_attempt.as_ref());
        let has_failed = |it: &&Attempt| {
            !is_applied && matches!(it.outcome, Some(Outcome::Failed | Outcome::RolledBack))
        };
        let failed = attempt
            .filter(has_failed)
            .map(|it| (Stage::of(it.step), it.message.clone().unwrap_or_default()));
        let failure = failed.or(annotations
            .failure
            .map(|it| (Stage::of_failure(&it.step), it.message)));
        let running = attempt.filter(|it| it.outcome.is_none());
        let has_target = machine.revision.as_deref() == Some(target);
        let (stage, state) = match (&failure, machine.state) {
            (Some((stage, _)), _) => (*stage, Status::Failed),
            (_, MachineState::Preparing | MachineState::Joining) if running.is_some() => {
                (Stage::of(running.and_then(|it| it.step)), Status::Running)
            }
            (_, MachineState::Prepared) => (Stage::Drain, Status::Waiting),
            (_, MachineState::Draining) => (Stage::Drain, Status::Running),
            (_, MachineState::Changing | MachineState::Joining) if is_applied => {
                (Stage::Verify, Status::Running)
            }
            (_, MachineState::Changing) => (Stage::Activate, Status::Running),
            (_, MachineState::Ready) if has_target => (Stage::Verify, Status::Done),
            (_, MachineState::NotReady | MachineState::Unknown) if has_target => {
                (Stage::Verify, Status::Waiting)
            }
            _ => (Stage::Evaluate, Status::Waiting),
        };
        // The attempt that activates a staged system repeats the first steps, which then take no time.
        let is_first =
            configuration.is_some_and(|it| it.spec.hold) || machine.state == MachineState::Joining;
        let end = |kind: &str| {
            let condition =
                condition::find(&status?.conditions, kind).filter(|it| it.status == "True");
            Some(condition?.last_transition_time.0)
        };
        let start = attempt.and_then(|it| it.started_at.as_ref()).map(|it| it.0);
        Self {
            machine,
            stage,
            status: state,
            error: failure.map(|(_, message)| message),
            progress: running.and_then(|it| it.progress.as_deref()),
            healthy_since: match annotations.health_check.phase {
                Phase::Healthy { since, .. } => Some(since),
                _ => None,
            },
            marks: [start, end(EVALUATED), end(BUILT), end(COPIED)]
                .map(|it| it.filter(|_| is_first)),
        }
    }

    /// Returns the status at any stage, or `None` for one that the machine has not reached.
    pub(super) fn at(&self, stage: Stage) -> Option<Status> {
        match stage.cmp(&self.stage) {
            std::cmp::Ordering::Less => Some(Status::Done),
            std::cmp::Ordering::Equal => Some(self.status),
            std::cmp::Ordering::Greater => None,
        }
    }

    /// Returns the seconds that a stage took or has taken so far, if the status records them.
    pub(super) fn seconds(&self, stage: Stage, now: Timestamp) -> Option<i64> {
        let mark = |index: usize| self.marks.get(index).copied().flatten();
        let (start, end) = match (self.at(stage)?, stage) {
            (Status::Done, _) => (mark(stage as usize)?, mark(stage as usize + 1)?),
            (Status::Running, Stage::Verify) => (self.healthy_since?, now),
            (Status::Running, Stage::Activate) if self.machine.state == MachineState::Changing => {
                (self.machine.since.as_ref()?.0, now)
            }
            (Status::Running, Stage::Evaluate | Stage::Build | Stage::Copy) => {
                (mark(stage as usize)?, now)
            }
            _ => return None,
        };
        Some(end.duration_since(start).as_secs())
    }

    /// Returns the finished part and the whole of a running build or copy.
    pub(super) fn fraction(&self) -> Option<(i64, i64)> {
        let progress = self.progress?;
        if let Some((percent, _)) = progress.split_once("% of ") {
            return Some((percent.rsplit(' ').next()?.parse().ok()?, 100));
        }
        let (started, total) = progress.rsplit_once(", ")?.1.split_once(" of ")?;
        Some((
            started.parse::<i64>().ok()?.saturating_sub(1),
            total.parse().ok()?,
        ))
    }
}
