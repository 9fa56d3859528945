//! Rollbacks: an annotation pins a cluster to an earlier commit until a new one changes a system.
//!
//! The pin only replaces the desired commit, so a rollback is staged, ordered and checked like any
//! other rollout.

use kube::ResourceExt;
use nico_api::KubernetesCluster;
use nico_api::kubernetes_cluster::{
    HistoryEntry, HistoryResult, Irreversible, IrreversibleCause, Rollback,
};
use nico_api::stored::Stored;

use super::commits;
use crate::action::Action;
use crate::naming::short;
use crate::observed::{Observed, Source};
use crate::plan::known::version::Version;

/// A rollback that a user is about to request.
#[derive(Clone, Debug, PartialEq)]
pub struct Proposal {
    /// The value of the annotation. It does not allow a downgrade.
    pub rollback: Rollback,
    /// The deployment that the cluster is at.
    pub current: HistoryEntry,
    /// The deployment that the cluster returns to.
    pub target: HistoryEntry,
    /// The current and the earlier Kubernetes version, if the history shows a downgrade.
    pub downgrade: Option<(String, String)>,
}

impl Proposal {
    /// The gravest change since the target that cannot be rolled back, and of several the earliest.
    pub fn irreversible<'a>(&self, cluster: &'a KubernetesCluster) -> Option<&'a Irreversible> {
        let history = cluster.status.iter().flat_map(|it| &it.history);
        // A rollback that has succeeded has already undone what came before it.
        let has_returned = |entry: &HistoryEntry| {
            entry.rollback_of.is_some() && entry.result == HistoryResult::Succeeded
        };
        let undone = history.take_while(|entry| **entry != self.target && !has_returned(entry));
        let marks = undone.filter_map(|entry| entry.irreversible.as_ref());
        let marks = marks
            .filter(|it| it.cause != IrreversibleCause::MinorVersion || self.downgrade.is_some());
        marks.max_by_key(|it| it.cause)
    }

    /// The reason why the rollback needs `--allow-downgrade`. A critical setting waits for its approval instead.
    pub fn danger(&self, cluster: &KubernetesCluster) -> Option<String> {
        let commit = short(self.target.name());
        let change = self.irreversible(cluster);
        let change = change.filter(|it| it.cause != IrreversibleCause::Setting);
        let step = match &self.downgrade {
            Some((from, to)) => {
                format!("commit {commit} would downgrade Kubernetes from {from} to {to}")
            }
            None => format!("commit {commit} would downgrade Kubernetes"),
        };
        match (change, &self.downgrade) {
            (Some(change), _) => Some(format!(
                "{step}, but {}; {}",
                change.why(),
                change.way_back()
            )),
            (None, Some(_)) => Some(format!("{step}, which may corrupt etcd's data")),
            (None, None) => None,
        }
    }
}

/// Returns the rollback in a cluster's annotation. If that is unreadable, the last one that the operator has accepted stays.
pub fn requested(cluster: &KubernetesCluster) -> Option<Rollback> {
    match Stored::read(cluster.annotations()) {
        Stored::Absent => None,
        Stored::Valid(rollback) => Some(rollback),
        Stored::Unreadable(_) => cluster.status.as_ref()?.rollback.clone(),
    }
}

/// Returns the requested rollback, if the source still has the systems that it replaces.
pub fn active(observed: &Observed) -> Option<Rollback> {
    let rollback = requested(&observed.cluster)?;
    let (head, source) = (commits::head(observed)?, commits::compared(observed)?);
    let mut names = vec![head.to_string(), source.commit, source.latest_commit];
    if let Some(last) =
        commits::stored(observed).filter(|it| it.introduced_by == source.introduced_by)
    {
        let accepted = observed.cluster.status.iter().flat_map(|it| &it.rollback);
        names.extend(
            accepted
                .map(|it| it.instead_of.clone())
                .chain([last.latest_commit]),
        );
    }
    names.push(source.introduced_by);
    names.contains(&rollback.instead_of).then_some(rollback)
}

/// Removes an annotation that has no effect any more, so that it cannot take effect again if the
/// `ref` returns to the commit that was rolled back.
pub(crate) fn expiry(observed: &Observed) -> Option<Action> {
    let is_over = Stored::<Rollback>::read(observed.cluster.annotations())
        .valid()
        .is_some()
        && matches!(observed.source, Source::Resolved { .. })
        && active(observed).is_none();
    is_over.then_some(Action::EndRollback)
}

/// Chooses the commit to roll back to: the one in the history that starts with `to`, or else the last
/// one that every node ran and that has not been rolled back since. A rollback that has not succeeded
/// yet keeps its commit, so that repeating the request retries it.
///
/// # Errors
/// The reason why there is no such commit, with advice.
pub fn propose(cluster: &KubernetesCluster, to: Option<&str>) -> Result<Proposal, String> {
    let status = cluster.status.clone().unwrap_or_default();
    let history = &status.history;
    let current = history.first().ok_or(
        "it has no history yet; wait until the operator has reconciled it, or upgrade the operator",
    )?;
    let head = status.rollback.map(|rollback| rollback.instead_of);
    let head = head.unwrap_or_else(|| current.name().clone());
    let is_unfinished = current.rollback_of.is_some() && current.result != HistoryResult::Succeeded;
    let target = match to {
        Some(prefix) => find(history, prefix)?,
        None if is_unfinished => find(history, &current.commit)?,
        None => previous(history).ok_or(
            "its history has no earlier commit that every node ran; choose one with --to, or revert the commit in Git",
        )?,
    };
    if target.commit == head || *target.name() == head {
        return Err(format!(
            "{} is its newest commit; use --cancel to end a rollback",
            short(&head)
        ));
    }
    let version = |entry: &HistoryEntry| Version::read(entry.kubernetes_version.as_deref()?);
    let downgrade = (history.iter().find_map(version).zip(version(target)))
        .filter(|(from, to)| to < from)
        .map(|(from, to)| (from.to_string(), to.to_string()));
    // Machines that still run these systems have nothing to evaluate if the pin names the commit that they have applied.
    let is_applied = status
        .revision
        .iter()
        .any(|it| it.applied() == target.name());
    let keeps_name = is_applied && to.is_none_or(|it| target.name().starts_with(it));
    Ok(Proposal {
        rollback: Rollback {
            commit: if keeps_name {
                target.name()
            } else {
                &target.commit
            }
            .clone(),
            instead_of: head,
            allow_downgrade: false,
        },
        current: current.clone(),
        target: target.clone(),
        downgrade,
    })
}

fn previous(history: &[HistoryEntry]) -> Option<&HistoryEntry> {
    let mut abandoned = vec![history.first()?.name()];
    history.iter().find(|entry| {
        abandoned.extend(&entry.rollback_of);
        entry.result == HistoryResult::Succeeded && !abandoned.contains(&entry.name())
    })
}

/// Finds the entry of a commit, preferring one that succeeded.
fn find<'a>(history: &'a [HistoryEntry], prefix: &str) -> Result<&'a HistoryEntry, String> {
    let start = prefix.trim().to_lowercase();
    let matches = |entry: &&HistoryEntry| {
        !start.is_empty() && (entry.commit.starts_with(&start) || entry.name().starts_with(&start))
    };
    let found = Vec::from_iter(history.iter().filter(matches));
    let Some(first) = found.first() else {
        return Err(format!(
            "its history has no commit {prefix:?}; run `nico history` to list the commits"
        ));
    };
    if found.iter().any(|entry| entry.name() != first.name()) {
        return Err(format!(
            "more than one commit starts with {start}; use more digits"
        ));
    }
    let mut found = found.iter();
    let succeeded = found.find(|entry| entry.result == HistoryResult::Succeeded);
    Ok(succeeded.unwrap_or(first))
}
