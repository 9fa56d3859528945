//! Chooses the commit of a cluster that follows another one, which this file calls staging.
//!
//! The promoted commit takes the place of the branch's head, so everything else is an ordinary rollout. Staging itself records which
//! deployments have outlasted a soak time, so a status that is stale after a restart promotes nothing.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::ResourceExt;
use nico_api::KubernetesCluster;
use nico_api::kubernetes_cluster::{
    HistoryEntry, HistoryResult, KubernetesClusterStatus, Phase, Promotion, PromotionState,
    PromotionStatus,
};
use nico_api::labels::PROMOTE;
use nico_api::names::CommitId;
use nico_api::reason::ClusterReason;

use super::commits;
use crate::naming::short;
use crate::observed::{Claim, Observed, Problem, Source};

/// A wait is reported after this many soak times, and never before [`MIN_OVERDUE`], which a rollout may take.
const OVERDUE_SOAKS: i64 = 3;
const MIN_OVERDUE: SignedDuration = SignedDuration::from_hours(1);

/// Relates a snapshot to the `others` of its namespace. If the cluster follows one, its source becomes the promoted commit.
pub fn apply(observed: &mut Observed, others: &[&KubernetesCluster], now: Timestamp) {
    let followers = others.iter().filter_map(|it| it.spec.promotion.as_deref());
    observed.soak_seconds = followers
        .filter(|it| it.from == observed.name())
        .map(seconds)
        .collect();
    let Some(spec) = observed.cluster.spec.promotion.as_deref() else {
        return;
    };
    let status = next(
        observed,
        spec,
        staging(&observed.cluster, spec, others),
        now,
    );
    if let Source::Resolved { commit, .. } = &mut observed.source {
        match status.commit.as_ref().and_then(|it| it.parse().ok()) {
            Some(promoted) => *commit = promoted,
            None => {
                observed.source = Source::Unresolved(Problem {
                    reason: ClusterReason::NotPromoted,
                    message: format!("no commit is promoted yet: {}", status.message),
                    needs_change: false,
                });
            }
        }
    }
    observed.promotion = Some(Box::new(status));
}

fn seconds(spec: &Promotion) -> i64 {
    const CENTURY: u32 = u32::MAX;
    Duration::from(spec.soak_time)
        .as_secs()
        .try_into()
        .unwrap_or(CENTURY)
        .into()
}

/// The status of staging, or the reason why nothing is promoted from it.
fn staging<'a>(
    cluster: &KubernetesCluster,
    spec: &Promotion,
    others: &[&'a KubernetesCluster],
) -> Result<&'a KubernetesClusterStatus, String> {
    let (find, from) = (
        |name: &str| others.iter().copied().find(|it| it.name_any() == name),
        &spec.from,
    );
    let chain = std::iter::successors(Some(from), |name| {
        Some(&find(name)?.spec.promotion.as_ref()?.from)
    });
    if chain
        .take(others.len() + 1)
        .any(|it| *it == cluster.name_any())
    {
        return Err(format!("the promotion from {from} is a cycle"));
    }
    let staging = find(from).ok_or_else(|| format!("the cluster {from} does not exist"))?;
    let source = |it: &KubernetesCluster| {
        [&it.spec.git_repo, &it.spec.reference].map(|it| it.clone().unwrap_or_default())
    };
    match &staging.status {
        _ if source(staging) != source(cluster) => {
            Err(format!("{from} has another gitRepo or ref"))
        }
        Some(status) if status.phase == Some(Phase::Stopped) => Err(format!("{from} is stopped")),
        Some(status) => Ok(status),
        None => Err(format!("{from} has no status yet")),
    }
}

fn next(
    observed: &Observed,
    spec: &Promotion,
    staging: Result<&KubernetesClusterStatus, String>,
    now: Timestamp,
) -> PromotionStatus {
    let stored = observed
        .cluster
        .status
        .as_ref()
        .and_then(|it| it.promotion.as_deref());
    let request = observed.cluster.annotations().get(PROMOTE);
    let mut status = stored.cloned().unwrap_or_default();
    // A request that is older than the status, as after a restore, may be for a commit of long ago.
    let is_new = stored.is_some_and(|it| it.last_request.as_ref() != request);
    let requested = request
        .filter(|_| is_new)
        .and_then(|it| it.split(' ').next()?.parse::<CommitId>().ok());
    let chosen = requested.map(|it| it.to_string());
    if chosen.is_some() {
        let passed = staging
            .as_ref()
            .ok()
            .and_then(|it| last_passed(it, seconds(spec)));
        status.passed_over = passed.map(|it| it.name().clone());
    }
    if let Some(commit) = chosen.or_else(|| status.commit.is_none().then(|| running(observed))?) {
        (status.commit, status.introduced_by) = (Some(commit), None);
        (status.not_before, status.waiting_since) = (Some(Time(now)), None);
    }
    status.last_request = request.cloned();
    status.latest_commit = commits::head(observed)
        .map(ToString::to_string)
        .or(status.latest_commit);
    match staging {
        Ok(staging) => {
            advance(&mut status, staging, seconds(spec));
            follow_pending(&mut status, staging, seconds(spec), now);
            (status.state, status.message) = explain(&status, staging, spec, now);
            if let (PromotionState::Current, Some(name)) = (status.state, &status.passed_over) {
                let (from, name) = (&spec.from, short(name));
                status.message =
                    format!("a user's choice stays until {from} passes a commit after {name}");
            }
        }
        Err(cause) => {
            (status.state, status.message, status.due_at) = (PromotionState::Unusable, cause, None);
        }
    }
    status
}

/// The commit that the cluster has had so far.
fn running(observed: &Observed) -> Option<String> {
    commits::stored(observed)
        .map(|it| it.latest_commit)
        .or_else(|| {
            let members = observed
                .machines
                .values()
                .filter(|it| matches!(observed.claim(it), Claim::Ours(_)));
            let mut commits = members.filter_map(|it| it.status.as_ref()?.applied_commit.clone());
            commits
                .next()
                .filter(|first| commits.all(|it| it == *first))
        })
}

/// Moves on to the latest deployment that has passed its soak, unless that would be a step back.
fn advance(status: &mut PromotionStatus, staging: &KubernetesClusterStatus, soak: i64) {
    let is_promoted = |it: &&HistoryEntry| {
        [&it.commit, it.name()]
            .map(Some)
            .contains(&status.commit.as_ref())
    };
    if let Some(entry) = staging.history.iter().find(is_promoted) {
        status.introduced_by = Some(entry.name().clone());
    }
    let Some(entry) = last_passed(staging, soak) else {
        return;
    };
    let has_same_systems = status.introduced_by.as_ref() == Some(entry.name());
    let is_newer = status.commit.is_none()
        || entry.started_at > status.not_before
        || status.latest_commit.as_ref() == Some(&entry.commit)
            && status.passed_over.as_ref() != Some(entry.name());
    if is_newer && !has_same_systems {
        status.not_before = entry.started_at.clone().max(status.not_before.take());
        (status.introduced_by, status.waiting_since) = (Some(entry.name().clone()), None);
    }
    if is_newer || has_same_systems {
        (status.commit, status.passed_over) = (Some(entry.commit.clone()), None);
    }
}

fn last_passed(staging: &KubernetesClusterStatus, soak: i64) -> Option<&HistoryEntry> {
    staging.history.iter().find(|it| {
        let soaked = staging.soaked_seconds.get(it.name());
        it.rollback_of.is_none()
            && soaked.is_some_and(|it| *it >= soak)
            && !is_withdrawn(staging, it.name())
    })
}

/// Whether the last that staging did with these systems was to fail, or to roll them back.
fn is_withdrawn(staging: &KubernetesClusterStatus, name: &String) -> bool {
    let is_rollback = |it: &HistoryEntry| it.rollback_of.as_ref() == Some(name);
    let last = staging
        .history
        .iter()
        .find(|it| it.name() == name || is_rollback(it));
    last.is_some_and(|it| is_rollback(it) || it.result == HistoryResult::Failed)
}

fn follow_pending(
    status: &mut PromotionStatus,
    staging: &KubernetesClusterStatus,
    soak: i64,
    now: Timestamp,
) {
    let current = staging
        .history
        .first()
        .filter(|it| it.rollback_of.is_none());
    let is_unpromoted = |name: &String| {
        [&status.introduced_by, &status.passed_over]
            .iter()
            .all(|it| it.as_ref() != Some(name))
    };
    let pending = current
        .map(HistoryEntry::name)
        .cloned()
        .filter(is_unpromoted);
    let dropped = (status.pending_commit.clone())
        .filter(|it| is_unpromoted(it) && pending.as_ref() != Some(it));
    status.dropped_commit = dropped
        .or(status.dropped_commit.take())
        .filter(|it| is_unpromoted(it) && pending.as_ref() != Some(it));
    status.waiting_since = pending
        .as_ref()
        .map(|_| status.waiting_since.take().unwrap_or(Time(now)));
    let since = pending.as_ref().and(staging.healthy_since.as_ref());
    status.due_at = since.map(|it| Time(it.0 + SignedDuration::from_secs(soak)));
    status.pending_commit = pending;
}

fn explain(
    status: &PromotionStatus,
    staging: &KubernetesClusterStatus,
    spec: &Promotion,
    now: Timestamp,
) -> (PromotionState, String) {
    let from = &spec.from;
    if let Some(name) = status
        .introduced_by
        .as_ref()
        .filter(|it| is_withdrawn(staging, it))
    {
        return (
            PromotionState::Withdrawn,
            format!(
                "{from} has failed with commit {}, or has rolled it back",
                short(name)
            ),
        );
    }
    let (Some(entry), Some(since)) = (staging.history.first(), &status.waiting_since) else {
        return (
            PromotionState::Current,
            format!("{from} has no newer systems"),
        );
    };
    let commit = short(entry.name());
    let message = match (&status.due_at, entry.result) {
        (Some(due), _) => format!(
            "commit {commit} soaks on {from} until {}",
            due.0.strftime("%F %H:%M UTC")
        ),
        (None, HistoryResult::Failed) => format!("commit {commit} has failed on {from}"),
        (None, HistoryResult::Succeeded) => {
            format!("commit {commit} waits until {from} is healthy, and needs no reboot")
        }
        (None, _) => format!("commit {commit} is being rolled out to {from}"),
    };
    let limit = SignedDuration::from_secs(seconds(spec) * OVERDUE_SOAKS).max(MIN_OVERDUE);
    match now.duration_since(since.0) > limit {
        true => (PromotionState::Overdue, message),
        false => (PromotionState::Waiting, message),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::fixtures::{World, at};

    fn id(letter: &str) -> String {
        letter.repeat(40)
    }

    /// Each entry is a commit, its result, its start, and `soaked` or the commit that it rolls back. The head is `f`.
    fn staging_with(history: &str) -> Value {
        let (mut entries, mut soaked) = (vec![], json!({}));
        for entry in history.split(", ") {
            let words = Vec::from_iter(entry.split(' '));
            entries.push(json!({
                "commit": id(words[0]), "result": words[1], "startedAt": at(words[2].parse().unwrap()),
                "rollbackOf": words.get(3).filter(|it| it.len() == 1).map(|it| id(it)),
            }));
            if words.get(3) == Some(&"soaked") {
                soaked[id(words[0])] = json!(60);
            }
        }
        json!({"history": entries, "soakedSeconds": soaked})
    }

    /// Production has had commit `b` since second 10.
    fn decide(
        history: &str,
        now: i64,
        change: impl FnOnce(&mut Observed, &mut KubernetesCluster),
    ) -> Observed {
        let mut observed = World::of_one_control_plane_and_one_worker()
            .applied()
            .observed;
        let mut staging = observed.cluster.clone();
        staging.metadata.name = Some("staging".to_owned());
        staging.status = serde_json::from_value(staging_with(history)).unwrap();
        observed.cluster.spec.promotion =
            serde_json::from_value(json!({"from": "staging", "soakTime": "1m"})).unwrap();
        let stored = json!({"commit": id("b"), "notBefore": at(10), "waitingSince": at(20)});
        observed.cluster.status.get_or_insert_default().promotion =
            serde_json::from_value(stored).unwrap();
        if let Source::Resolved { commit, .. } = &mut observed.source {
            *commit = id("f").parse().unwrap();
        }
        change(&mut observed, &mut staging);
        apply(&mut observed, &[&staging], at(now));
        observed
    }

    fn outcome(observed: &Observed) -> String {
        let commit = commits::head(observed).map_or("-", |it| &it.as_str()[..1]);
        format!("{commit} {:?}", observed.promotion.as_ref().unwrap().state)
    }

    #[test]
    fn only_a_newer_commit_that_has_soaked_is_promoted() {
        for (history, now, expected) in [
            (
                "c Succeeded 20 soaked, b Succeeded 10 soaked",
                100,
                "c Current",
            ),
            ("c Succeeded 20, b Succeeded 10 soaked", 100, "b Waiting"),
            ("d InProgress 90, c Succeeded 20 soaked", 100, "c Waiting"),
            (
                "c Failed 20 soaked, b Succeeded 10 soaked",
                100,
                "b Waiting",
            ),
            ("c Failed 20, b Succeeded 10 soaked", 4000, "b Overdue"),
            (
                "b Succeeded 90 c, c Succeeded 20 soaked, b Succeeded 10 soaked",
                100,
                "b Current",
            ),
            (
                "a Succeeded 90 b, b Succeeded 10 soaked, a Succeeded 0 soaked",
                100,
                "b Withdrawn",
            ),
            ("b Failed 10, a Succeeded 0 soaked", 100, "b Withdrawn"),
            // A user has promoted a commit that staging has not reached.
            ("a Succeeded 0 soaked", 100, "b Waiting"),
            ("f Succeeded 0 soaked", 100, "f Current"),
        ] {
            assert_eq!(
                outcome(&decide(history, now, |_, _| {})),
                expected,
                "{history}"
            );
        }
    }

    #[test]
    fn nothing_is_promoted_from_a_cluster_that_says_nothing_about_this_one() {
        let changes: [fn(&mut Observed, &mut KubernetesCluster); 5] = [
            |_, staging| staging.metadata.name = Some("other".to_owned()),
            |_, staging| staging.spec.git_repo = Some("https://git.example/other".to_owned()),
            |_, staging| staging.spec.reference = Some("other".to_owned()),
            |_, staging| staging.status.as_mut().unwrap().phase = Some(Phase::Stopped),
            |own, staging| {
                staging.spec.promotion =
                    serde_json::from_value(json!({"from": own.name()})).unwrap();
            },
        ];
        for change in changes {
            assert_eq!(
                outcome(&decide("c Succeeded 20 soaked", 100, change)),
                "b Unusable"
            );
        }
    }

    #[test]
    fn a_request_counts_once_and_a_lost_status_keeps_what_runs() {
        let ask = |observed: &mut Observed| {
            let annotations = observed.cluster.annotations_mut();
            annotations.insert(PROMOTE.to_owned(), id("e") + " now");
        };
        let asked = decide("c Succeeded 20 soaked", 100, |observed, _| ask(observed));
        assert_eq!(outcome(&asked), "e Current");
        let later = decide("d Succeeded 200 soaked", 300, |observed, _| {
            ask(observed);
            observed
                .cluster
                .status
                .as_mut()
                .unwrap()
                .promotion
                .clone_from(&asked.promotion);
        });
        assert_eq!(outcome(&later), "d Current");
        let restored = decide("f Succeeded 90", 100, |observed, _| {
            ask(observed);
            observed.cluster.status = None;
        });
        let running = &restored
            .configurations
            .values()
            .next()
            .unwrap()
            .spec
            .reference;
        assert_eq!(commits::head(&restored).unwrap().as_str(), running);
        let new = decide("f Succeeded 90", 100, |observed, _| {
            (
                observed.cluster.status,
                observed.configurations,
                observed.machines,
            ) = Default::default();
        });
        assert_eq!(outcome(&new), "- Waiting");
    }
}
