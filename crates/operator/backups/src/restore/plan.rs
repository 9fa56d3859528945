//! Decides the next actions of a restore or a recovery.
//!
//! Until the step `Completing`, no data is deleted and everything can be undone. The first node starts only while
//! every other node that responds is stopped, and those start again only once it is stopped or they are empty.

mod approval;

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::EtcdRestoreStatus;
use nico_api::etcd_restore::{Mark, Part, RestoreInProgress, RestoreStep};
use nico_api::machine_operation::OperationPhase;
use nico_distribution::{Distribution, Stage, Survey, TokenId};

use super::proposal::{self, Host};
use crate::archive::Manifest;
use crate::error::Error;

const REVIVED: &str =
    "revoked kubeconfigs may work again until you repeat `nico kubeconfig --revoke`";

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
    /// The join token in the cluster's Secret, before there is a plan.
    pub(super) token: Option<TokenId>,
    /// The command for which a change of the cluster's machines waits.
    pub(super) awaited_approval: Option<String>,
    /// The name for a backup of the data that is replaced; `None` if the user wants none.
    pub(super) undo_name: Option<String>,
    /// The result of that backup, once it has ended.
    pub(super) undo_result: Option<Result<(), String>>,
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
    /// Requests the backup with this name.
    BackUp(String),
    /// The following act on the first node.
    Upload,
    Stop,
    Start,
    Complete,
    Unmark,
    /// Updates the token's Secret, deletes the Nodes of departed machines, and restarts the workers.
    Reconnect,
    /// Revokes the personal kubeconfigs that the data has brought back.
    Revoke,
    /// Removes the traces of the restore. A failure is only reported.
    CleanUp,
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
        (_, Action::Revoke, _) if observed.canceled.is_some() => planner.end(
            OperationPhase::Failed,
            format!("{error}; the restore is not undone, and {REVIVED}"),
        ),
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

    fn give_up(&self, cause: &str) -> Vec<Action> {
        self.report(|it| {
            (it.step, it.message) = (Some(RestoreStep::Undoing), Some(cause.to_owned()));
        })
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
            .is_some_and(|it| it.restore == self.observed.id && it.part != Part::Rejoining)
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
            restarts_pods: self.observed.status.restarts_pods
                || host.is_stale() && host.mark.iter().any(|it| it.restarts_pods),
        }
    }

    /// Gives a host this part, unless it has it.
    fn mark(&self, host: &Host, part: Part, is_stale: bool) -> Option<Action> {
        let mark = self.mark_for(host, part, is_stale);
        (host.mark.as_ref() != Some(&mark)).then(|| Action::Mark(host.name.clone(), mark))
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
        if let Some(backup) = observed
            .status
            .undo_backup
            .as_ref()
            .filter(|_| !self.has_our_mark(first))
        {
            match &observed.undo_result {
                None => {
                    return announce(
                        format!("backing up the current data as {backup}"),
                        &[Action::BackUp(backup.clone())],
                    );
                }
                Some(Err(cause)) => return self.refuse(&format!(
                    "{cause}; to restore without a backup of the current data, use --skip-backup"
                )),
                Some(Ok(())) => {}
            }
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
        let started = self.report(|it| {
            it.step = Some(RestoreStep::Completing);
            it.message = Some("the API works again".to_owned());
            it.restarts_pods = observed.backup.is_some() && !host.raises_revision;
        });
        [starting, started].concat()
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
        actions.extend([Action::Revoke, Action::CleanUp]);
        let message = format!(
            "{name} serves the cluster again, and the other control plane nodes join it as they respond"
        );
        [actions, self.end(OperationPhase::Succeeded, message)].concat()
    }

    /// Ends a restore that can be neither completed nor undone. The first node has the only current data, and starts
    /// with it when it returns.
    fn abandon(&self, cause: &str) -> Vec<Action> {
        let message = format!(
            "{cause}; {} had begun to serve, so the restore is not undone, and {REVIVED}",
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
        let mut message =
            format!("{cause}\n{name} and the other nodes return to their previous data.");
        if observed.backup.is_none() && observed.canceled.is_none() {
            message += " If the API stays down, restore the last backup with `nico etcd restore`.";
        }
        [actions, self.end(OperationPhase::Failed, message)].concat()
    }
}
