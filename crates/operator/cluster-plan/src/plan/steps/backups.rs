//! Decides when a cluster's etcd is backed up, and what waits for that.
//!
//! The cluster only creates EtcdBackups. Their own controller takes, stores and deletes them.

use std::cmp::Ordering;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::duration::has_elapsed;
use nico_api::etcd_backup::{LastBackup, Trigger};
use nico_api::kubernetes_cluster::Change;
use nico_api::reason::ClusterReason as Reason;
use nico_api::{EtcdBackup, labels};

use crate::action::Action;
use crate::observed::Observed;

use super::rollout::RolloutPlan;
use crate::plan::desired::identity;
use crate::plan::permitted::blocker::Blocker;

const NOT_YET: &str = "etcd has not been backed up yet";

const MIN_INTERVAL: Duration = Duration::from_secs(60);

/// The delays after a failed backup. A short one applies while a change waits.
const RETRY: Duration = Duration::from_mins(10);
const URGENT_RETRY: Duration = Duration::from_secs(30);

/// The time between scheduled backups; `None` if there is no schedule.
fn interval(observed: &Observed) -> Option<Duration> {
    let interval = Duration::from(observed.cluster.spec.backup().interval);
    (!interval.is_zero()).then(|| interval.max(MIN_INTERVAL))
}

fn last_good(observed: &Observed) -> Option<&EtcdBackup> {
    let mut all = observed.backups.iter();
    all.rfind(|it| it.is_good() && identity::may_own(observed, it))
}

/// The last good backup, unless it is older than the cluster, and so may be of a deleted one with the same name.
fn last_own(observed: &Observed) -> Option<&EtcdBackup> {
    let created = observed.cluster.creation_timestamp().map(|it| it.0);
    last_good(observed).filter(|it| Some(it.time()) >= created)
}

/// The name of the last good backup from before a rollout that began at this time, or of the one that it has waited for.
pub(crate) fn before(observed: &Observed, began: Option<Timestamp>) -> Option<String> {
    let precedes =
        |it: &EtcdBackup| it.spec.trigger == Trigger::Upgrade || Some(it.time()) <= began;
    let last = observed
        .backups
        .iter()
        .rfind(|it| it.is_good() && precedes(it));
    last.map(ResourceExt::name_any)
}

/// The last backup that has ended, if it has failed.
pub(super) fn last_failure(observed: &Observed) -> Option<&EtcdBackup> {
    let last = observed.backups.iter().rfind(|it| it.is_finished());
    last.filter(|it| !it.is_good())
}

fn cause(failure: &EtcdBackup) -> String {
    let message = failure.status.as_ref().and_then(|it| it.message.as_deref());
    format!(
        "backup {} failed: {}",
        failure.name_any(),
        message.unwrap_or_default()
    )
}

/// Like [`missing`], for a step of the rollout. After a failure, a user can let that rollout go on without a backup.
pub(crate) fn awaited(observed: &Observed, change: Trigger, since: Timestamp) -> Option<String> {
    let cluster = &observed.cluster;
    let waiver = cluster.annotations().get(labels::SKIP_BACKUP);
    if waiver.is_some() && waiver == cluster.backup_waiver().as_ref() {
        return None;
    }
    missing(observed, change, since).map(|it| with_way_out(observed, it, "approve --skip-backup"))
}

/// Adds the command that goes on without a backup, if the last one has failed.
pub(super) fn with_way_out(observed: &Observed, message: String, verb: &str) -> String {
    match last_failure(observed) {
        Some(_) => format!(
            "{message}; to go on without it, run {}",
            observed.cluster.command(verb)
        ),
        None => message,
    }
}

/// What a change waits for if it needs a backup that was started at `since` or later; `None` if it need not wait.
pub(super) fn missing(observed: &Observed, change: Trigger, since: Timestamp) -> Option<String> {
    let is_recent = |it: &&EtcdBackup| match it.time().as_second().cmp(&since.as_second()) {
        // Times in a status have whole seconds, so any other backup may have started before the change.
        Ordering::Equal => it.spec.trigger == change,
        order => order.is_gt(),
    };
    if last_good(observed).filter(is_recent).is_some() {
        return None;
    }
    Some(match last_failure(observed).filter(is_recent) {
        Some(failure) => format!("etcd has to be backed up first, and {}", cause(failure)),
        None => "etcd is being backed up first".to_owned(),
    })
}

/// Like [`awaited`], for the removal of a control plane node. The change of the members has
/// started a rollout, and a backup since then counts for an hour.
pub(crate) fn before_removal(observed: &Observed, now: Timestamp) -> Option<String> {
    let status = observed.cluster.status.as_ref()?;
    let started = status
        .rollout
        .as_ref()
        .and_then(|it| it.started_at.as_ref());
    let oldest = now - Duration::from_hours(1);
    awaited(
        observed,
        Trigger::Removal,
        started.map_or(oldest, |it| it.0.max(oldest)),
    )
}

/// Requests a backup, unless one is in progress or has just failed.
pub(super) fn request(observed: &Observed, trigger: Trigger, now: Timestamp) -> Option<Action> {
    let delay = match (trigger, interval(observed)) {
        (Trigger::Schedule, Some(interval)) => RETRY.min(interval),
        _ => URGENT_RETRY,
    };
    let failed_at = last_failure(observed).and_then(|it| it.status.as_ref()?.finished_at.clone());
    let may_start = observed.backups.iter().all(EtcdBackup::is_finished)
        && observed.restore.is_none()
        && failed_at.is_none_or(|it| has_elapsed(it.0, delay, now));
    // A name has whole seconds, and another backup may have begun in this one.
    let times = (0..).map(|seconds| now + Duration::from_secs(seconds));
    let mut requests = times.map(|time| EtcdBackup::request(&observed.cluster, trigger, time));
    let is_new = |new: &EtcdBackup| {
        observed
            .backups
            .iter()
            .all(|it| it.metadata.name != new.metadata.name)
    };
    let backup = may_start.then(|| requests.find(is_new))??;
    Some(Action::RequestBackup(Box::new(backup)))
}

/// The backup that a running cluster needs now.
pub(crate) fn due(observed: &Observed, rollout: &RolloutPlan, now: Timestamp) -> Option<Action> {
    let mut blocked = rollout.blocked.iter();
    if let Some(waiting) = blocked.find(|it| matches!(it.blocker, Blocker::BackupFirst(_))) {
        let trigger = match waiting.change {
            Change::Remove => Trigger::Removal,
            _ => Trigger::Upgrade,
        };
        return request(observed, trigger, now);
    }
    scheduled(observed, now)
}

/// The backup that the schedule asks for now.
pub(super) fn scheduled(observed: &Observed, now: Timestamp) -> Option<Action> {
    let status = observed.cluster.status.as_ref()?;
    let interval =
        interval(observed).filter(|_| status.revision.is_some() && status.etcd.is_some())?;
    let is_due = last_good(observed).is_none_or(|it| has_elapsed(it.time(), interval, now));
    request(observed, Trigger::Schedule, now).filter(|_| is_due)
}

/// What a deletion waits for if etcd has not been backed up since it was requested.
pub(super) fn before_deletion(observed: &Observed) -> Option<String> {
    let cluster = &observed.cluster;
    let deleted = cluster.metadata.deletion_timestamp.as_ref()?.0;
    let is_skipped = cluster
        .annotations()
        .get(labels::SKIP_BACKUP)
        .is_some_and(|it| it == "true");
    missing(observed, Trigger::Deletion, deleted).filter(|_| !is_skipped)
}

/// The value of `status.lastBackup`.
pub(crate) fn last(observed: &Observed) -> Option<LastBackup> {
    last_own(observed).map(LastBackup::from)
}

/// The reason and the message of the condition `BackedUp`.
pub(crate) fn condition(observed: &Observed, now: Timestamp) -> (Reason, String) {
    let (reason, message) = state(observed, now);
    match observed.future_backups.last() {
        Some(name) => (
            reason,
            format!(
                "{message}; {name} is dated in the future and does not count, so check NICO's clock"
            ),
        ),
        None => (reason, message),
    }
}

fn state(observed: &Observed, now: Timestamp) -> (Reason, String) {
    let mut status = observed.cluster.status.iter();
    if status.any(|it| it.revision.is_some() && it.distribution.is_some() && it.etcd.is_none())
        && last_own(observed).is_none()
    {
        return match interval(observed) {
            Some(_) => (
                Reason::NoEtcd,
                "the cluster has no backups: NICO finds no etcd, and cannot back up another datastore".to_owned(),
            ),
            None => (Reason::NoBackupYet, NOT_YET.to_owned()),
        };
    }
    if let Some(failure) = last_failure(observed) {
        return (Reason::BackupFailed, cause(failure));
    }
    let good = last_good(observed);
    // A request that nothing takes up must not pass for the first backup.
    let mut own = observed
        .backups
        .iter()
        .filter(|it| identity::may_own(observed, it));
    let since = good.or(own.next()).map(EtcdBackup::time);
    let late = since.zip(interval(observed));
    let late = late.filter(|(since, interval)| has_elapsed(*since, *interval * 2, now));
    match (late, last(observed)) {
        (Some((since, _)), _) => (
            Reason::BackupOverdue,
            format!("no backup has succeeded since {since:.0}"),
        ),
        (None, Some(good)) => (
            Reason::BackupSucceeded,
            format!("the last backup is {}, {}", good.name, good.places()),
        ),
        (None, None) => (Reason::NoBackupYet, NOT_YET.to_owned()),
    }
}

#[cfg(test)]
mod tests;
