//! The list of deployed commits in the status.
//!
//! An entry changes only together with the conditions, so the list causes no status write of its own.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::kubernetes_cluster::{HistoryEntry, HistoryFailure, HistoryResult, Irreversible};
use nico_api::node_change::FailedStep;
use nico_terminal::text::abridge;

use super::Report;
use crate::plan::desired::rollback;
use crate::plan::known::history::last_status;
use crate::plan::known::reversibility::{self, Occasion};
use crate::plan::known::version::Version;
use crate::plan::steps::backups;
use crate::plan::steps::rollout::State;
use crate::role::Role;

const MAX_ENTRIES: usize = 20;
const MAX_MESSAGE_BYTES: usize = 2000;

impl Report<'_> {
    /// The stored history, updated with the state of the desired commit.
    pub(super) fn history(&self, is_deployed: bool) -> Vec<HistoryEntry> {
        let last = last_status(self.observed);
        let mut history = last.history;
        let (Some(_), Some(source)) = (&self.assessment.desired_state, &self.assessment.source)
        else {
            return history;
        };
        // The cluster is older than its history.
        if let Some(revision) = last.revision.filter(|_| history.is_empty()) {
            history.push(HistoryEntry {
                commit: revision.commit,
                result: HistoryResult::Succeeded,
                kubernetes_version: self.kubernetes_version().filter(|_| is_deployed),
                ..HistoryEntry::default()
            });
        }
        let (rollback, now) = (rollback::active(self.observed), Some(Time(self.now)));
        let (commit, name) = match &rollback {
            Some(pin) => (
                &pin.commit,
                history
                    .iter()
                    .find(|it| it.commit == pin.commit)
                    .map_or(&pin.commit, HistoryEntry::name),
            ),
            None => (&source.latest_commit, &source.introduced_by),
        };
        let (commit, name) = (commit.clone(), name.clone());
        let is_desired = |entry: &HistoryEntry| {
            *entry.name() == name && entry.rollback_of.is_some() == rollback.is_some()
        };
        if !history.first().is_some_and(is_desired) {
            let previous = history.first().map(|entry| entry.name().clone());
            if let Some(entry) = history.first_mut()
                && entry.result == HistoryResult::InProgress
            {
                entry.result = HistoryResult::Superseded;
                entry.finished_at.clone_from(&now);
            }
            let entry = HistoryEntry {
                started_at: now.clone(),
                rollback_of: rollback.map(|it| previous.unwrap_or(it.instead_of)),
                ..HistoryEntry::default()
            };
            history.insert(0, entry);
            truncate(&mut history);
        }
        let result = match (is_deployed, self.has_failed()) {
            (true, _) => HistoryResult::Succeeded,
            (false, true) => HistoryResult::Failed,
            (false, false) => HistoryResult::InProgress,
        };
        let entry = &mut history[0];
        entry.introduced_by = (name != commit).then_some(name);
        entry.commit = commit;
        // Later drift, outages and new members do not change the fact that every node ran the commit.
        let is_final = entry.result == HistoryResult::Succeeded && self.late_failure().is_none();
        if entry.result != result && !is_final {
            let is_finished = result != HistoryResult::InProgress;
            entry.result = result;
            entry.finished_at = now.filter(|_| is_finished);
            entry.kubernetes_version = self.kubernetes_version().filter(|_| is_finished);
            entry.failure = self.cause().or(entry.failure.take());
        }
        history[0].irreversible = self.irreversible(&history);
        history
    }

    /// The mark of the first entry. It stays, because the records of the nodes end with their updates.
    fn irreversible(&self, history: &[HistoryEntry]) -> Option<Irreversible> {
        let entry = &history[0];
        let members = self.members(Role::ControlPlane);
        let causes = members
            .filter(|it| it.updated && !it.is_on_hold)
            .filter_map(|member| {
                let occasion = match member.record.changing_since {
                    Some(_) => Occasion::OwnTurn,
                    None => Occasion::Later,
                };
                reversibility::irreversible(member, occasion)
            });
        let cause = (causes.chain(entry.irreversible.as_ref().map(|it| it.cause))).max()?;
        // A fix continues the change of the commit that has failed.
        let earlier = history[1..].iter();
        let unfinished = earlier.take_while(|it| it.result != HistoryResult::Succeeded);
        let mut marks = [entry].into_iter().chain(unfinished);
        let backup = match marks.find_map(|it| it.irreversible.as_ref()) {
            Some(mark) => mark.backup.clone(),
            None => backups::before(self.observed, entry.started_at.as_ref().map(|it| it.0)),
        };
        Some(Irreversible { cause, backup })
    }

    fn cause(&self) -> Option<HistoryFailure> {
        let rollout = &self.assessment.rollout;
        let (machine, step, message) = match (&rollout.state, &rollout.version_change) {
            (State::Failed { machine, failure }, _) => {
                (machine.to_string(), failure.step, failure.message.clone())
            }
            (State::Refused(_), Some(change)) => {
                (change.machine.clone(), FailedStep::Apply, change.risk())
            }
            _ => {
                let member = self.assessment.members.iter().find(|it| it.is_stalled())?;
                let progress = member.progress()?;
                (
                    member.machine.to_string(),
                    progress.step.map_or_default(FailedStep::from),
                    progress.message.clone(),
                )
            }
        };
        Some(HistoryFailure {
            machine,
            step,
            message: abridge(message, MAX_MESSAGE_BYTES),
        })
    }

    fn kubernetes_version(&self) -> Option<String> {
        let versions = self
            .members(Role::ControlPlane)
            .filter_map(|member| Version::read(member.kubernetes_version()?));
        versions.max().map(|version| version.to_string())
    }
}

/// Drops the oldest entries, except the last successful one, which a rollback needs.
fn truncate(history: &mut Vec<HistoryEntry>) {
    let has_succeeded = |entry: &HistoryEntry| entry.result == HistoryResult::Succeeded;
    if let Some(index) = history.iter().position(has_succeeded)
        && index >= MAX_ENTRIES
    {
        history.swap(index, MAX_ENTRIES - 1);
    }
    history.truncate(MAX_ENTRIES);
}
