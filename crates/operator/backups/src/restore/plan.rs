//! Decides the next actions of a restore or a recovery.
//!
//! Until the step `Completing`, no data is deleted and everything can be undone. The first node starts only while
//! every other node that responds is stopped, and those start again only once it is stopped or they are empty.

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::EtcdRestoreStatus;
use nico_api::etcd_restore::{Mark, Part, RestoreInProgress, RestoreStep};
use nico_api::machine_operation::OperationPhase;
use nico_distribution::{Distribution, Stage, Survey};

use super::proposal::{self, Choice, Host, Refusal};
use crate::archive::Manifest;
use crate::error::Error;

/// How long a restore waits until it can make a plan, and until the plan is approved.
const PLAN_TIMEOUT: SignedDuration = SignedDuration::from_mins(3);
const APPROVAL_TIMEOUT: SignedDuration = SignedDuration::from_hours(1);

/// The state of a restore and its cluster.
#[derive(Clone, Debug, Default)]
pub(super) struct Observed {
    pub(super) id: String,
    pub(super) created: Timestamp,
    pub(super) status: EtcdRestoreStatus,
    /// The name of the backup; `None` for a recovery.
    pub(super) backup: Option<String>,
    /// The result of reading the whole backup, before there is a plan.
    pub(super) manifest: Option<Result<Manifest, String>>,
    /// The reason why the user may mean another backup.
    pub(super) warning: Option<String>,
    /// The machine that the user has chosen.
    pub(super) machine: Option<String>,
    pub(super) is_approved: bool,
    /// The reason why the restore must end, such as its deletion.
    pub(super) canceled: Option<String>,
    /// Another restore of the cluster that is running.
    pub(super) rival: Option<String>,
    /// Whether the cluster's API has been unreachable for some time.
    pub(super) is_down: bool,
    /// The cluster controller's answer to this restore.
    pub(super) answer: Option<RestoreInProgress>,
    /// The control plane machines.
    pub(super) hosts: Vec<Host>,
    /// The names of all machines of the cluster.
    pub(super) members: Vec<String>,
}

/// One idempotent step. The first error cancels the rest of a plan.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Action {
    Report(Box<EtcdRestoreStatus>),
    SetFinalizer(bool),
    Mark(String, Mark),
    /// The following act on the first node.
    Upload,
    Stop,
    Start,
    Complete,
    Unmark,
    /// Updates the token's Secret, deletes the Nodes of departed machines, and restarts the workers.
    Reconnect,
}

pub(super) fn plan(observed: &Observed, now: Timestamp) -> Vec<Action> {
    let planner = Planner { observed, now };
    match (observed.status.phase, observed.status.step) {
        (Some(OperationPhase::Succeeded | OperationPhase::Failed), _) => {
            vec![Action::SetFinalizer(false)]
        }
        (_, None) => planner.propose(),
        (_, Some(RestoreStep::Planned)) => planner.begin(),
        (_, Some(RestoreStep::Restoring)) => planner.restore(),
        (_, Some(RestoreStep::Completing)) => planner.complete(),
        (_, Some(RestoreStep::Undoing)) => planner.undo(),
    }
}

/// The actions after one has failed. A step that has run and failed undoes the restore. Any other is repeated.
pub(super) fn after_error(
    observed: &Observed,
    action: &Action,
    error: &Error,
    now: Timestamp,
) -> Vec<Action> {
    let planner = Planner { observed, now };
    match (observed.status.step, action, error) {
        (_, Action::Report(_) | Action::SetFinalizer(_), _) | (Some(RestoreStep::Undoing), ..) => {
            vec![]
        }
        (Some(RestoreStep::Restoring), _, Error::Failed(cause)) => planner.give_up(cause),
        (_, Action::Complete, Error::Failed(cause)) if observed.canceled.is_some() => {
            planner.abandon(cause)
        }
        _ => planner.say(format!("{error}; retrying")),
    }
}

struct Planner<'a> {
    observed: &'a Observed,
    now: Timestamp,
}

impl Planner<'_> {
    fn report(&self, change: impl FnOnce(&mut EtcdRestoreStatus)) -> Vec<Action> {
        let mut status = self.observed.status.clone();
        change(&mut status);
        vec![Action::Report(Box::new(status))]
    }

    fn say(&self, message: String) -> Vec<Action> {
        self.report(|it| it.message = Some(message))
    }

    fn go_to(&self, step: RestoreStep, message: &str) -> Vec<Action> {
        self.report(|it| (it.step, it.message) = (Some(step), Some(message.to_owned())))
    }

    fn give_up(&self, cause: &str) -> Vec<Action> {
        self.go_to(RestoreStep::Undoing, cause)
    }

    fn end(&self, phase: OperationPhase, message: String) -> Vec<Action> {
        self.report(|it| {
            (it.phase, it.message) = (Some(phase), Some(message));
            it.finished_at = Some(Time(self.now));
        })
    }

    fn refuse(&self, cause: &str) -> Vec<Action> {
        self.end(
            OperationPhase::Failed,
            format!("{cause}; nothing was changed"),
        )
    }

    fn is_older_than(&self, limit: SignedDuration) -> bool {
        self.now.duration_since(self.observed.created) > limit
    }

    fn name(&self) -> &str {
        self.observed.status.machine.as_deref().unwrap_or_default()
    }

    fn first(&self) -> Option<&Host> {
        self.observed.hosts.iter().find(|it| it.name == self.name())
    }

    fn others(&self) -> impl Iterator<Item = &Host> {
        self.observed
            .hosts
            .iter()
            .filter(|it| it.name != self.name())
    }

    fn has_our_mark(&self, host: &Host) -> bool {
        host.mark
            .as_ref()
            .is_some_and(|it| it.restore == self.observed.id)
    }

    fn mark_for(&self, host: &Host, part: Part, is_stale: bool) -> Mark {
        Mark {
            restore: self.observed.id.clone(),
            distribution: self
                .observed
                .status
                .distribution
                .clone()
                .unwrap_or_default(),
            part,
            is_stale,
            keeps: host.mark.as_ref().and_then(|it| it.keeps.clone()),
        }
    }

    /// Gives a host this part, unless it has it.
    fn mark(&self, host: &Host, part: Part, is_stale: bool) -> Option<Action> {
        let mark = self.mark_for(host, part, is_stale);
        (host.mark.as_ref() != Some(&mark)).then(|| Action::Mark(host.name.clone(), mark))
    }

    fn blocker(&self) -> Option<String> {
        let rival = self.observed.rival.as_ref();
        (self.observed.canceled.clone()).or(rival.map(|it| format!("EtcdRestore {it} is running")))
    }

    fn propose(&self) -> Vec<Action> {
        let Observed {
            hosts,
            backup,
            members,
            ..
        } = self.observed;
        let (named, manifest) = (
            self.observed.machine.as_deref(),
            self.observed.manifest.as_ref(),
        );
        let choice = match (self.blocker(), manifest) {
            (Some(cause), _) => Err(Refusal::Final(cause)),
            (None, Some(Err(cause))) => Err(Refusal::Final(cause.clone())),
            (None, Some(Ok(manifest))) => proposal::target(hosts, named, manifest),
            (None, None) => proposal::survivor(hosts, named, self.observed.is_down),
        };
        let manifest = manifest.and_then(|it| it.as_ref().ok());
        match choice {
            Err(Refusal::NotYet(cause)) if !self.is_older_than(PLAN_TIMEOUT) => {
                self.say(format!("waiting: {cause}"))
            }
            Err(Refusal::NotYet(cause) | Refusal::Final(cause)) => self.refuse(&cause),
            Ok(choice) => self.report(|it| {
                (it.phase, it.step) = (Some(OperationPhase::Pending), Some(RestoreStep::Planned));
                it.message = Some("waiting for approval".to_owned());
                it.plan = proposal::describe(hosts, &choice, backup.as_deref().zip(manifest));
                it.plan.extend(self.observed.warning.clone());
                it.distribution = Some(choice.distribution.to_string());
                it.machine = Some(choice.machine);
                it.kubernetes_version = manifest.and_then(|it| it.kubernetes_version.clone());
                let before = manifest.iter().flat_map(|it| &it.machines);
                it.departed_machines = before.filter(|it| !members.contains(it)).cloned().collect();
            }),
        }
    }

    fn begin(&self) -> Vec<Action> {
        let observed = self.observed;
        let expired = self
            .is_older_than(APPROVAL_TIMEOUT)
            .then(|| "the plan was not approved within an hour".to_owned());
        if let Some(cause) = self.blocker().or(expired) {
            return self.refuse(&cause);
        } else if !observed.is_approved {
            return vec![];
        }
        // Lost members may have returned while the user read the plan.
        if observed.backup.is_none() {
            match proposal::survivor(
                &observed.hosts,
                observed.machine.as_deref(),
                observed.is_down,
            ) {
                Ok(Choice { machine, .. }) if machine == self.name() => {}
                Ok(Choice { machine, .. }) => {
                    return self.refuse(&format!("{machine} has the newest data by now"));
                }
                Err(Refusal::NotYet(cause) | Refusal::Final(cause)) => return self.refuse(&cause),
            }
        }
        let started = self.report(|it| {
            (it.phase, it.step) = (Some(OperationPhase::Running), Some(RestoreStep::Restoring));
            it.message = Some("suspending rollouts".to_owned());
            it.started_at = Some(Time(self.now));
        });
        [vec![Action::SetFinalizer(true)], started].concat()
    }

    fn restore(&self) -> Vec<Action> {
        let (observed, name, id) = (self.observed, self.name(), &self.observed.id);
        let announce = |message: String, actions: &[Action]| [&self.say(message), actions].concat();
        let first = match (&observed.canceled, self.first()) {
            (Some(cause), _) => return self.give_up(cause),
            (None, None) => return self.give_up(&format!("{name} has left the cluster")),
            (None, Some(first)) => first,
        };
        let Some(answer) = &observed.answer else {
            return self.say("suspending rollouts".to_owned());
        };
        let Some(host) = &first.survey else {
            return self.say(format!("waiting for {name} to respond over SSH"));
        };
        let has_begun = host.stage_in(id) == Some(Stage::Replaced);
        if observed.backup.is_none() && !has_begun && observed.hosts.iter().any(Host::has_leader) {
            return self.give_up("etcd has regained its quorum");
        }
        let mut marks = Vec::from_iter(self.mark(first, Part::First, first.is_stale()));
        if observed.backup.is_some() && host.backup.as_ref() != Some(id) {
            return announce(
                format!("copying the backup to {name}"),
                &[marks, vec![Action::Upload]].concat(),
            );
        }
        marks.extend(
            self.others()
                .filter_map(|it| self.mark(it, Part::Stopped, it.is_stale())),
        );
        let is_untouched = !has_begun && !host.is_stopped_by(id);
        let is_running = |it: &&Host| it.survey.as_ref().is_some_and(|it| !it.is_stopped_by(id));
        if is_untouched || !marks.is_empty() || self.others().any(|it| is_running(&it)) {
            marks.extend(is_untouched.then_some(Action::Stop));
            return announce("stopping the control plane".to_owned(), &marks);
        }
        if !host.has_system || observed.status.needs_system || answer.waits_for.is_some() {
            return self.report(|it| {
                let cause = answer.waits_for.as_ref().map(|it| format!(": {it}"));
                it.message = Some(format!(
                    "activating the system of {name}{}",
                    cause.unwrap_or_default()
                ));
                it.needs_system = !host.has_system;
            });
        }
        if let Some(problem) = self.problem(host) {
            return self.give_up(&format!("{name}: {problem}"));
        }
        let starting = announce(
            format!("starting {name} as the only member of etcd"),
            &[Action::Start],
        );
        [
            starting,
            self.go_to(RestoreStep::Completing, "the API works again"),
        ]
        .concat()
    }

    fn problem(&self, host: &Survey) -> Option<String> {
        let status = self
            .observed
            .backup
            .as_ref()
            .map(|_| &self.observed.status)?;
        let distribution = Distribution::parse(status.distribution.as_deref()?)?;
        proposal::problem(host, distribution, status.kubernetes_version.as_deref())
    }

    fn complete(&self) -> Vec<Action> {
        let (observed, name) = (self.observed, self.name());
        // A host without this restore's mark has already been emptied, or has joined since.
        let marked = self.others().filter(|it| self.has_our_mark(it));
        let mut actions =
            Vec::from_iter(marked.filter_map(|it| self.mark(it, Part::Returning, true)));
        let first = self.first().filter(|it| self.has_our_mark(it));
        let is_lost = first.is_none_or(|it| it.survey.is_none());
        if let Some(cause) = observed.canceled.as_ref().filter(|_| is_lost) {
            return [actions, self.abandon(cause)].concat();
        }
        actions.extend(
            first
                .iter()
                .flat_map(|_| [Action::Complete, Action::Unmark]),
        );
        actions.extend(
            observed
                .backup
                .as_ref()
                .filter(|_| observed.canceled.is_none())
                .map(|_| Action::Reconnect),
        );
        let message = format!(
            "{name} serves the cluster again, and the other control plane nodes join it as they respond"
        );
        [actions, self.end(OperationPhase::Succeeded, message)].concat()
    }

    /// Ends a restore that can be neither completed nor undone. The first node has the only current data, and starts
    /// with it when it returns.
    fn abandon(&self, cause: &str) -> Vec<Action> {
        let message = format!(
            "{cause}; {} had begun to serve, so the restore is not undone",
            self.name()
        );
        let mark = self
            .first()
            .filter(|it| self.has_our_mark(it))
            .map(|first| {
                let mark = Mark {
                    keeps: Some(self.observed.id.clone()),
                    ..self.mark_for(first, Part::Returning, false)
                };
                Action::Mark(first.name.clone(), mark)
            });
        [
            Vec::from_iter(mark),
            self.end(OperationPhase::Failed, message),
        ]
        .concat()
    }

    fn undo(&self) -> Vec<Action> {
        let (observed, name) = (self.observed, self.name());
        let cause = observed.status.message.as_deref().unwrap_or_default();
        let first = self
            .first()
            .filter(|it| self.has_our_mark(it) && it.mark.iter().any(|it| it.part == Part::First));
        let mut actions = vec![];
        match first.map(|it| &it.survey) {
            // The script of an operator that was killed may be about to start the node, even if it appears stopped.
            Some(Some(host)) if host.stage_in(&observed.id).is_some() => actions.push(Action::Stop),
            // A node that has lost power stays stopped at boot, but NICO cannot tell that from a broken network.
            Some(None) if observed.canceled.is_none() => return self.say(cause.to_owned()),
            Some(_) | None => {}
        }
        let marked = observed.hosts.iter().filter(|it| self.has_our_mark(it));
        actions.extend(marked.filter_map(|it| self.mark(it, Part::Returning, it.is_stale())));
        let message = format!("{cause}; {name} and the other nodes return to their previous data");
        [actions, self.end(OperationPhase::Failed, message)].concat()
    }
}
