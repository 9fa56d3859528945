//! Decides the writes, the status and the Events of one reconcile. No I/O.

use std::collections::BTreeSet;
use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::ResourceExt;
use nico_api::git_sync::{Drift, READY};
use nico_api::names::CommitId;
use nico_api::reason::SyncReason;
use nico_api::{GitSync, GitSyncStatus, condition, labels};
use nico_cluster_plan::naming::short;
use nico_runtime::events::{Event, EventKind};
use nico_terminal::text::{abridge, printable};
use serde_json::json;

use crate::object::{self, Key, Kind, Objects};
use crate::observed::{Change, Checked, Observed};
use crate::patch::Write;
use crate::repository::Failure;
use crate::{flake_source, renaming};

/// The maximum number of errors, of drifted objects and of their fields in the status.
const MAX_LISTED: usize = 20;

const DRIFT_RETENTION: SignedDuration = SignedDuration::from_hours(24);

/// The period after a GitSync's creation in which a user is probably waiting for its first result.
const SETUP_PERIOD: SignedDuration = SignedDuration::from_hours(1);

pub(crate) enum Action {
    SetStatus(Box<GitSyncStatus>),
    Write(Key, Write),
    DeleteSecret {
        name: String,
        uid: String,
    },
    /// Removes the approval of erasures, so that it cannot be used a second time.
    ClearApproval,
    Publish(Event),
}

pub(crate) struct Plan {
    pub(crate) actions: Vec<Action>,
    /// The number of objects whose drift the actions correct.
    pub(crate) corrections: usize,
    pub(crate) requeue: Duration,
    /// Whether there is nothing to do, and no change to the status of another object can alter that.
    pub(crate) is_settled: bool,
}

pub(crate) fn plan(observed: &Observed, now: Timestamp) -> Plan {
    let sync = &observed.sync;
    let before = sync.status.clone().unwrap_or_default();
    let mut draft = Draft {
        sync,
        now,
        status: before.clone(),
        actions: Vec::new(),
        events: Vec::new(),
        corrections: 0,
    };
    draft
        .status
        .drift
        .retain(|it| now.duration_since(it.corrected_time.0) < DRIFT_RETENTION);
    let mut candidates = observed.latest.iter().chain(&observed.fallback);
    match (
        candidates.find(|it| it.unapproved_erasures(sync).is_empty()),
        &observed.live,
    ) {
        (Some(commit), Some(live)) => draft.apply(commit, live),
        (None, Some(live)) => {
            draft.status.unverified = unverified(sync, live);
            draft.status.pending_removals.retain(|it| {
                let object = Key::parse(it).and_then(|key| live.get(&key));
                object.is_some_and(|it| is_managed(sync, it))
            });
        }
        (_, None) => {}
    }
    let reason = draft.conclude(observed, &before);
    let Draft {
        status,
        mut actions,
        events,
        corrections,
        ..
    } = draft;
    let requeue = requeue(sync, &status, reason, now);
    let is_synced = reason == SyncReason::Synced && status.pending_removals.is_empty();
    if status != before || !actions.is_empty() {
        actions.push(Action::SetStatus(Box::new(status)));
    }
    actions.extend(events.into_iter().map(Action::Publish));
    Plan {
        is_settled: is_synced && actions.is_empty(),
        actions,
        corrections,
        requeue,
    }
}

/// A plan under construction.
struct Draft<'a> {
    sync: &'a GitSync,
    now: Timestamp,
    status: GitSyncStatus,
    actions: Vec<Action>,
    events: Vec<Event>,
    corrections: usize,
}

impl Draft<'_> {
    fn apply(&mut self, commit: &Checked, live: &Objects) {
        let id = &commit.accepted.commit;
        let is_accepted = self.status.accepted.as_ref() == Some(&commit.accepted);
        let is_applied = is_accepted && self.status.last_applied_commit.as_ref() == Some(id);
        if !is_accepted {
            self.status.accepted = Some(commit.accepted.clone());
            if !commit.changes.is_empty() {
                self.set_ready(
                    SyncReason::Progressing,
                    format!("applying commit {}", short(id)),
                );
                self.actions
                    .push(Action::SetStatus(Box::new(self.status.clone())));
            }
        }
        for change in &commit.changes {
            self.actions
                .push(Action::Write(change.key.clone(), change.write.clone()));
            if is_applied {
                self.record_drift(change);
            }
        }
        if commit.approval(self.sync).is_some() {
            self.actions.push(Action::ClearApproval);
        }
        self.remove(commit, live);
        self.status.inventory = commit.inventory.iter().map(Key::to_string).collect();
        self.status.unverified = unverified(self.sync, &commit.after);
        if !is_applied {
            self.status.last_applied_commit = Some(id.clone());
            self.status.last_applied_subject = Some(abridge(printable(&commit.subject), 200));
            self.status.last_applied_time = Some(Time(self.now));
            let changed = Vec::from_iter(commit.changes.iter().map(|it| it.key.to_string()));
            let changed = if changed.is_empty() {
                "no objects".to_owned()
            } else {
                changed.join(", ")
            };
            self.event(
                EventKind::Normal,
                "Synced",
                format!("Applied commit {}: changed {changed}", short(id)),
            );
        }
    }

    fn record_drift(&mut self, change: &Change) {
        let (object, mut fields) = (
            change.key.to_string(),
            change.fields.clone().unwrap_or_default(),
        );
        fields.truncate(MAX_LISTED);
        let note = match change.fields {
            Some(_) => format!(
                "Reverted {} of {object} to the value in Git",
                fields.join(", ")
            ),
            None => format!("Recreated {object}, which is still in Git"),
        };
        self.event(EventKind::Warning, "DriftCorrected", note);
        self.corrections += 1;
        self.status.drift.retain(|it| it.object != object);
        self.status.drift.insert(
            0,
            Drift {
                object,
                fields,
                corrected_time: Time(self.now),
            },
        );
        self.status.drift.truncate(MAX_LISTED);
    }

    /// Handles the objects that were removed from Git. Only a Secret that nothing uses is deleted without a
    /// confirmation, because that cannot change a host.
    fn remove(&mut self, commit: &Checked, live: &Objects) {
        let own = json!(self.sync.spec);
        let specs = commit.after.values().map(|it| &it["spec"]).chain([&own]);
        let used = BTreeSet::from_iter(
            specs
                .flat_map(object::secret_references)
                .map(|(_, name)| name),
        );
        let known = std::mem::take(&mut self.status.pending_removals);
        self.status.renamed_clusters.clear();
        for (key, object) in live {
            if !is_managed(self.sync, object) || commit.inventory.contains(key) {
                continue;
            }
            let is_join_token =
                key.name.ends_with("-join-token") || object::cluster(object).is_some();
            if key.kind == Kind::Secret && !used.contains(key.name.as_str()) && !is_join_token {
                let uid = object["metadata"]["uid"]
                    .as_str()
                    .unwrap_or_default()
                    .to_owned();
                self.actions.push(Action::DeleteSecret {
                    name: key.name.clone(),
                    uid,
                });
                self.event(
                    EventKind::Normal,
                    "Pruned",
                    format!("Deleted {key}, which was removed from Git and is unused"),
                );
                continue;
            }
            let (name, key) = (&key.name, key.to_string());
            if let Some(new) = renaming::new_name(object, commit) {
                self.status.renamed_clusters.insert(name.clone(), new);
            } else if !known.contains(&key) {
                let command = self.sync.removal_command(&key);
                let note = format!(
                    "{key} was removed from Git and is not deleted until you run `{command}`"
                );
                self.event(EventKind::Warning, "RemovalPending", note);
            }
            self.status.pending_removals.push(key);
        }
    }

    /// Reports the outcome for the latest commit.
    fn conclude(&mut self, observed: &Observed, before: &GitSyncStatus) -> SyncReason {
        let (sync, status) = (self.sync, &mut self.status);
        status.observed_generation = sync.metadata.generation;
        status.last_handled_reconcile_at = sync.annotations().get(labels::RECONCILE_AT).cloned();
        status.last_attempted_commit = observed
            .head
            .as_ref()
            .map(CommitId::to_string)
            .or(status.last_attempted_commit.take());
        status.pending_erasures = observed
            .latest
            .iter()
            .flat_map(|it| it.unapproved_erasures(sync))
            .collect();
        let errors = observed
            .latest
            .as_ref()
            .err()
            .into_iter()
            .flat_map(|it| &it.errors);
        status.errors = errors
            .take(MAX_LISTED)
            .map(|it| abridge(printable(it), 1024))
            .collect();
        let (reason, mut message) = match &observed.latest {
            Ok(commit) if status.pending_erasures.is_empty() => {
                let (id, subject) = (
                    short(&commit.accepted.commit),
                    status.last_applied_subject.as_deref(),
                );
                (
                    SyncReason::Synced,
                    format!(
                        "synced {}@{id}: {}",
                        short(&sync.spec.reference),
                        subject.unwrap_or_default()
                    ),
                )
            }
            Ok(commit) => (
                SyncReason::ErasureNotApproved,
                format!(
                    "commit {} is not applied until you confirm that it erases {}",
                    short(&commit.accepted.commit),
                    status.pending_erasures.join(", ")
                ),
            ),
            Err(failure) => (failure.reason, failure.message.clone()),
        };
        if let Some(applied) = status
            .last_applied_commit
            .as_ref()
            .filter(|_| reason != SyncReason::Synced)
        {
            message += &format!(" (still at {})", short(applied));
        }
        let was = condition::find(&before.conditions, READY).map(|it| it.reason.as_str());
        let is_new = was != Some(reason.as_str())
            || before.last_attempted_commit != status.last_attempted_commit;
        if is_new && ![SyncReason::Synced, SyncReason::WaitingForPush].contains(&reason) {
            let lines = Vec::from_iter([&message].into_iter().chain(&status.errors).cloned());
            self.event(EventKind::Warning, reason.as_str(), lines.join("; "));
        }
        self.set_ready(reason, message);
        reason
    }

    fn set_ready(&mut self, reason: SyncReason, message: String) {
        let (is_ready, generation) = (reason == SyncReason::Synced, self.sync.metadata.generation);
        condition::set(
            &mut self.status.conditions,
            READY,
            is_ready.into(),
            reason,
            message,
            generation,
            self.now,
        );
    }

    fn event(&mut self, kind: EventKind, reason: &'static str, note: String) {
        self.events.push(Event {
            kind,
            reason,
            action: "Sync",
            note,
        });
    }
}

fn is_managed(sync: &GitSync, object: &serde_json::Value) -> bool {
    object::manager(object) == sync.metadata.name.as_deref() && !object::is_being_deleted(object)
}

/// Lists the clusters and configurations that follow a branch by themselves although commits must be signed.
fn unverified(sync: &GitSync, objects: &Objects) -> Vec<String> {
    let unverified = objects.iter().filter(|(key, it)| {
        let is_synced = it["metadata"]["annotations"][labels::SYNCED_COMMIT].is_string();
        sync.spec.verify.is_some()
            && key.kind.has_flake()
            && object::cluster(it).is_none()
            && flake_source::moving_field(&it["spec"], is_synced).is_some()
    });
    unverified.map(|(key, _)| key.to_string()).collect()
}

fn requeue(sync: &GitSync, status: &GitSyncStatus, reason: SyncReason, now: Timestamp) -> Duration {
    let interval = Duration::from(sync.spec.interval).max(Duration::from_secs(1));
    let is_new = sync
        .creation_timestamp()
        .is_some_and(|it| now.duration_since(it.0) < SETUP_PERIOD);
    let seconds = match reason {
        _ if is_new && status.accepted.is_none() => 2,
        SyncReason::ApplyFailed => 5,
        SyncReason::Synced | SyncReason::InvalidManifests | SyncReason::ErasureNotApproved => {
            return interval;
        }
        _ => 60,
    };
    interval.min(Duration::from_secs(seconds))
}

/// Returns the status that reports a write that failed after its dry run had passed.
pub(crate) fn interrupted(sync: &GitSync, failure: &Failure, now: Timestamp) -> GitSyncStatus {
    let mut status = sync.status.clone().unwrap_or_default();
    status.previews.clear();
    status.observed_generation = sync.metadata.generation;
    status.last_handled_reconcile_at = sync.annotations().get(labels::RECONCILE_AT).cloned();
    let (conditions, generation) = (&mut status.conditions, sync.metadata.generation);
    condition::set(
        conditions,
        READY,
        false.into(),
        failure.reason,
        &failure.message,
        generation,
        now,
    );
    status
}
