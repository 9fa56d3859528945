//! The notices about what users have asked for: a push that was not applied, a removal, a rollback, a pause and a stop.

use kube::ResourceExt;
use nico_api::explanation::{Level, Notice};
use nico_api::git_sync::{READY, Severity, managed_by};
use nico_api::kubernetes_cluster::StopPhase;
use nico_api::reason::{ClusterReason, SyncReason};
use nico_api::{GitSync, condition};
use nico_terminal::text::printable;

use super::Subject;
use crate::report::cause::Cause;
use crate::report::text::short;

pub(super) fn notices(subject: &Subject<'_>) -> Vec<Notice> {
    let report = subject.report;
    if subject.is_deleted() {
        return vec![];
    }
    let sync = sync_of(subject);
    let pin = report.rollback.as_ref().map(|pin| {
        let (commit, newer) = (short(&pin.commit), short(&pin.instead_of));
        let cancel = subject.command("rollback", &format!("{} --cancel", report.name));
        Notice {
            reason: "Pinned".to_owned(),
            what: format!("the cluster is pinned to {commit} instead of {newer}"),
            commit: Some(pin.commit.clone()),
            next_step: format!("Push a fix, or end the rollback with {cancel}."),
            ..Notice::default()
        }
    });
    let pause = subject.cluster.is_paused().then(|| Notice {
        reason: ClusterReason::Paused.to_string(),
        what: "the cluster is paused".to_owned(),
        next_step: format!(
            "No machine is changed until you run {}.",
            subject.command("resume", &report.name)
        ),
        ..Notice::default()
    });
    let of_sync = [
        sync.and_then(rejection),
        renaming(subject).or_else(|| removal(subject, sync?)),
    ];
    of_sync.into_iter().chain([pin, pause]).flatten().collect()
}

pub(super) fn stop(subject: &Subject<'_>) -> Option<Notice> {
    let (reason, start) = (
        &subject.stop()?.reason,
        subject.command("start", &subject.report.name),
    );
    let cancel = subject.command("stop", &format!("{} --cancel", subject.report.name));
    let phase = subject.cluster.stop().map(|it| it.phase());
    let are_all_on = subject.stop()?.message.starts_with("all hosts are");
    Some(Notice {
        reason: reason.clone(),
        what: match phase {
            Some(StopPhase::Canceling | StopPhase::Resuming) => "the stop is canceled".to_owned(),
            // This message also names any host that did not power off.
            _ if reason == ClusterReason::Stopped.as_str() => subject.stop()?.message.clone(),
            _ => format!("the cluster is {}", reason.to_lowercase()),
        },
        cause: match ClusterReason::parse(reason)? {
            ClusterReason::Stopped => String::new(),
            _ => subject.stop()?.message.clone(),
        },
        machines: subject.report.members().map(|it| it.name.clone()).collect(),
        next_step: match ClusterReason::parse(reason)? {
            _ if phase == Some(StopPhase::Canceling) => "Wait until it is Ready.".to_owned(),
            ClusterReason::Stopping if phase == Some(StopPhase::EndingPods) => {
                format!("Wait until its hosts are off, or run {cancel}.")
            }
            ClusterReason::Stopping => "Wait until its hosts are off.".to_owned(),
            ClusterReason::Stopped => format!("Run {start}, or switch its hosts on."),
            _ if are_all_on => "Wait until it is Ready.".to_owned(),
            _ => "Switch on any host that is still off. NICO waits up to ten minutes.".to_owned(),
        },
        ..Notice::default()
    })
}

/// The latest commit does not reach the cluster, because its Git sync has failed.
fn rejection(sync: &GitSync) -> Option<Notice> {
    let status = sync
        .status
        .as_ref()
        .filter(|_| sync.summary().severity == Severity::Error)?;
    let ready = condition::find(&status.conditions, READY)?;
    let notice = Notice {
        level: Level::Error,
        reason: ready.reason.clone(),
        sync: Some(sync.name_any()),
        since: Some(ready.last_transition_time.clone()),
        ..Notice::default()
    };
    let mut errors = status.errors.iter().map(|it| printable(it));
    Some(match (errors.next(), &status.last_attempted_commit) {
        (Some(first), Some(commit)) if ready.reason == SyncReason::InvalidManifests.as_str() => {
            Notice {
                what: format!("commit {} was rejected", short(commit)),
                cause: first,
                details: errors.collect(),
                commit: Some(commit.clone()),
                next_step: "Fix the manifest, and push. Nothing of this commit was applied."
                    .to_owned(),
                ..notice
            }
        }
        _ => Notice {
            what: "the Git sync has failed".to_owned(),
            cause: Cause::of(&ready.message).headline,
            next_step: "Repair the cause. No commit is deployed until the sync works again."
                .to_owned(),
            ..notice
        },
    })
}

fn removal(subject: &Subject<'_>, sync: &GitSync) -> Option<Notice> {
    let object = format!("KubernetesCluster/{}", subject.report.name);
    let is_removed = sync.status.as_ref()?.pending_removals.contains(&object);
    is_removed.then(|| Notice {
        level: Level::Warning,
        reason: "RemovedFromGit".to_owned(),
        what: format!("{object} was removed from Git"),
        sync: Some(sync.name_any()),
        next_step: format!(
            "Put its manifest back, or delete the cluster and its data with `{}`.",
            sync.removal_command(&object)
        ),
        ..Notice::default()
    })
}

fn sync_of<'a>(subject: &Subject<'a>) -> Option<&'a GitSync> {
    let name = managed_by(&subject.cluster.metadata)?;
    subject.snapshot.syncs.get(&subject.report.namespace, name)
}

/// The notice for a cluster under its old name, and for the empty one with the new name.
pub(super) fn renaming(subject: &Subject<'_>) -> Option<Notice> {
    let (sync, name) = (sync_of(subject)?, &subject.report.name);
    let mut renamed = sync.status.as_ref()?.renamed_clusters.iter();
    let (old, new) = renamed.find(|(old, new)| *old == name || *new == name)?;
    Some(Notice {
        level: Level::Warning,
        reason: "RemovedFromGit".to_owned(),
        what: format!("cluster {old} is named {new} in Git, but a cluster cannot be renamed"),
        sync: Some(sync.name_any()),
        next_step: format!(
            "Revert the commit, and then run {}. Deleting {old} would erase its data.",
            subject.command("delete", new)
        ),
        ..Notice::default()
    })
}
