//! Finds what is worth a message in the explanation of a cluster.

use std::collections::BTreeSet;

use kube::ResourceExt;
use nico_api::explanation::{Level, Notice};
use nico_api::git_sync::Severity;
use nico_api::kubernetes_cluster::conditions::{BACKED_UP, READY, SUPPORTED};
use nico_api::kubernetes_cluster::{HistoryEntry, HistoryResult, KubernetesClusterStatus};
use nico_api::reason::{BlockerClass, ClusterReason, SyncReason};
use nico_api::remediation::Record;
use nico_api::{GitSync, KubernetesCluster, Machine, condition, labels};
use nico_clusters::report::machine_state::MachineState;
use nico_clusters::report::status::ClusterReport;

use crate::message::{Check, CommitState, Kind, Message};

// The seconds for which a state has to last before it is reported.
const ERROR: i64 = 5;
const DOWN: i64 = 30;
const ROLLBACK: i64 = 120;
const WARNING: i64 = 300;
const NO_PROGRESS: i64 = 3600;

/// The key of an outage. That of a host is its name, and no other key is a valid name.
pub(crate) const OUTAGE: &str = "(outage)";

const PROVIDER_FAILED: &str = "NotificationFailed";

/// Starts the key of a provider that fails.
pub(crate) const PROVIDER: &str = "provider:";

/// A state that is reported once.
#[derive(Clone, Debug)]
pub(crate) struct Topic {
    pub(crate) key: String,
    pub(crate) message: Message,
    /// The seconds for which the state has to last.
    pub(crate) delay: i64,
    /// Whether the state is over. It is then no news to a new outbox, and a stored message may have a better text.
    pub(crate) is_past: bool,
    /// Whether a change by NICO accounts for the state.
    pub(crate) is_planned: bool,
}

/// All topics of a cluster at one moment.
#[derive(Default)]
pub(crate) struct Topics {
    pub(crate) current: Vec<Topic>,
    /// The keys of the hosts, and of the outage, that have recovered or never failed.
    pub(crate) up: BTreeSet<String>,
    /// The keys of everything that can be down.
    pub(crate) members: BTreeSet<String>,
    /// The sentence about whether the cluster serves.
    pub(crate) service: String,
    /// Whether every node runs the latest commit, which ends the problems of all earlier ones.
    pub(crate) is_deployed: bool,
    /// Whether an outage, a stop or a restore may hide the notices of other problems.
    pub(crate) is_incomplete: bool,
}

impl Topics {
    pub(crate) fn of(
        cluster: &KubernetesCluster,
        report: &ClusterReport,
        sync: Option<&GitSync>,
    ) -> Self {
        let (status, explanation) = (
            cluster.status.clone().unwrap_or_default(),
            &report.explanation,
        );
        let planes = status
            .control_plane
            .iter()
            .chain(&status.data_plane)
            .filter(|_| serves(report));
        let mut topics = Self {
            current: vec![],
            up: planes.flat_map(|it| it.ready_machines.clone()).collect(),
            members: report
                .members()
                .map(|it| it.name.clone())
                .chain([OUTAGE.to_owned()])
                .collect(),
            service: explanation.service.clone(),
            is_deployed: status
                .history
                .first()
                .is_some_and(|it| it.result == HistoryResult::Succeeded)
                && sync.is_none_or(|it| it.summary().severity != Severity::Error),
            is_incomplete: !serves(report) || cluster.stop().is_some() || status.restore.is_some(),
        };
        if !topics.up.is_empty() {
            topics.up.insert(OUTAGE.to_owned());
        }
        for (age, entry) in status.history.iter().enumerate().rev() {
            topics.add_deployment(entry, report, age > 0);
        }
        topics.add_revision(&status, report);
        let failed = status
            .history
            .first()
            .filter(|it| it.result == HistoryResult::Failed);
        for notice in explanation.problems().filter(|it| {
            is_down(it) || failed.is_none_or(|failed| it.commit.as_ref() != Some(failed.name()))
        }) {
            topics.add_problem(notice, report);
        }
        topics.judge_outage(report);
        topics.add_providers(cluster, report);
        if let Some(rollout) = report.rollout.as_ref().filter(|_| {
            explanation.notices.iter().all(|it| {
                it.reason == PROVIDER_FAILED || it.reason == ClusterReason::NotPromoted.as_str()
            })
        }) {
            let notice = Notice {
                level: Level::Warning,
                cause: explanation.activity.clone(),
                ..about(&rollout.target_commit, "has made no progress for an hour")
            };
            topics.add(
                format!("stuck {} {}", rollout.target_commit, rollout.updated),
                Kind::RolloutStuck,
                &notice,
                NO_PROGRESS,
            );
        }
        if let Some(backup) =
            condition::find(&status.conditions, BACKED_UP).filter(|it| it.status == "False")
        {
            let notice = Notice {
                level: Level::Error,
                what: "etcd is not backed up".to_owned(),
                cause: backup.message.clone(),
                ..Notice::default()
            };
            topics.add(
                format!("backup {}", backup.last_transition_time.0),
                Kind::BackupFailed,
                &notice,
                0,
            );
        }
        if let Some(sync) = sync {
            topics.add_sync(sync);
            topics.add_previews(sync, &report.name);
        }
        topics.add_support(&status);
        topics.add_promotion(report);
        if let Some(id) = cluster.annotations().get(labels::TEST_NOTIFICATION) {
            let notice = Notice {
                what: "this is a test".to_owned(),
                cause: explanation.service.clone(),
                commit: report.target().map(str::to_owned),
                ..Notice::default()
            };
            topics.add(test_key(id), Kind::Test, &notice, 0);
        }
        topics
    }

    pub(crate) fn add(
        &mut self,
        key: String,
        kind: Kind,
        notice: &Notice,
        delay: i64,
    ) -> &mut Topic {
        self.current.push_mut(Topic {
            key,
            message: Message::of(kind, notice),
            delay,
            is_past: false,
            is_planned: false,
        })
    }

    /// The record outlasts a machine's membership, so its replacement is reported too.
    pub(crate) fn add_remediation(&mut self, cluster: &str, machine: &Machine) {
        let (record, name) = (Record::of(machine), machine.name_any());
        if let Some((step, at)) = record.last.filter(|_| record.cluster == cluster) {
            let notice = Notice {
                level: Level::Warning,
                what: step.describe(&name),
                machines: vec![name.clone()],
                ..Notice::default()
            };
            self.add(
                format!("remediation {name} {at}"),
                Kind::Remediation,
                &notice,
                0,
            )
            .is_past = true;
        }
    }

    fn add_revision(&mut self, status: &KubernetesClusterStatus, report: &ClusterReport) {
        let Some(revision) = &status.revision else {
            return;
        };
        let history = &status.history;
        let age = (history.iter().position(|it| it.commit == revision.commit))
            .or_else(|| (history.iter()).position(|it| it.result == HistoryResult::Succeeded));
        let name = age.map_or(revision.commit.as_str(), |age| history[age].name());
        let key = format!("finished {name} {}", revision.configuration_hash);
        let notice = Notice {
            cause: report.explanation.service.clone(),
            ..about(name, "is deployed")
        };
        // The revert of a failed commit, for example, changes no system.
        let has_changed_nothing =
            (status.rollout.iter()).any(|it| it.target_commit == name && it.changed == Some(0));
        // A commit that fails after its rollout makes its predecessor the revision again.
        let is_fallback =
            (history.iter().take(age.unwrap_or(0))).any(|it| it.result == HistoryResult::Failed);
        let delay = if has_changed_nothing || is_fallback {
            i64::MAX
        } else if serves(report) {
            0
        } else {
            // After the reboot of a single node, the message waits until it can say that the cluster serves.
            WARNING
        };
        self.add(key, Kind::RolloutFinished, &notice, delay).is_past = true;
    }

    fn add_deployment(&mut self, entry: &HistoryEntry, report: &ClusterReport, is_past: bool) {
        let times = [&entry.started_at, &entry.finished_at]
            .map(|it| it.as_ref().map_or(0, |it| it.0.as_second()));
        let (state, text) = match entry.result {
            HistoryResult::InProgress => (CommitState::Pending, "is being rolled out"),
            HistoryResult::Succeeded => (CommitState::Success, "is deployed"),
            HistoryResult::Superseded => {
                (CommitState::Superseded, "was superseded by another commit")
            }
            HistoryResult::Failed => (CommitState::Failure, "has failed"),
        };
        let (key, mut notice, mut delay) = (
            format!("{} {} {}", entry.name(), times[0], times[1]),
            about(entry.name(), text),
            0,
        );
        if state == CommitState::Failure {
            // A stop or a restore hides the notice about the failure.
            if let Some(failure) = &entry.failure {
                notice.what += &format!(" on {}", failure.machine);
                notice.cause.clone_from(&failure.message);
                notice.machines = vec![failure.machine.clone()];
            }
            let cause = report
                .explanation
                .problems()
                .find(|it| it.commit == notice.commit);
            notice = Notice {
                level: Level::Error,
                ..cause.cloned().unwrap_or(notice)
            };
            delay = match report.rollout.iter().all(|it| it.current.is_empty()) {
                _ if is_past => 0,
                true => ERROR,
                false => ROLLBACK,
            };
            // Every commit retries a failure that is not the system's fault, and the same outcome is no news.
            let step = report
                .rollout
                .as_ref()
                .and_then(|it| Some(it.failure.as_ref()?.failure.step));
            let is_repeated = !is_past
                && step.is_some()
                && report.source.iter().any(|it| it.retried_step == step);
            self.add(
                format!("failed {key}"),
                Kind::RolloutFailed,
                &notice,
                if is_repeated { i64::MAX } else { delay },
            )
            .is_past = is_past;
        }
        self.add(format!("status {key}"), Kind::Status(state), &notice, delay)
            .is_past = is_past;
        // A later commit with the same systems gets only the result. It would stay pending once the next one takes its place.
        if entry.introduced_by.is_some() && state != CommitState::Pending {
            notice.commit = Some(entry.commit.clone());
            self.add(
                format!("status {key} {}", entry.commit),
                Kind::Status(state),
                &notice,
                delay,
            )
            .is_past = is_past;
        }
    }

    fn add_problem(&mut self, notice: &Notice, report: &ClusterReport) {
        let (kind, delay) = match (ClusterReason::parse(&notice.reason), notice.level) {
            (Some(ClusterReason::NodesNotReady), _) if serves(report) => {
                for machine in &notice.machines {
                    self.add(machine.clone(), Kind::HostDown, notice, DOWN);
                }
                return;
            }
            (Some(ClusterReason::NodesNotReady | ClusterReason::EtcdDegraded), _)
                if !serves(report) =>
            {
                let notice = Notice {
                    level: Level::Error,
                    what: format!("the API is down: {}", notice.what),
                    ..notice.clone()
                };
                self.add(OUTAGE.to_owned(), Kind::ClusterDown, &notice, DOWN);
                return;
            }
            _ if is_down(notice) => {
                self.add(OUTAGE.to_owned(), Kind::ClusterDown, notice, DOWN);
                return;
            }
            _ if notice.reason == PROVIDER_FAILED => return,
            _ if notice.reason == SyncReason::ErasureNotApproved.as_str() => return,
            (
                Some(
                    ClusterReason::DeletionNotConfirmed
                    | ClusterReason::RemovalNotApproved
                    | ClusterReason::SettingNotApproved
                    | ClusterReason::TaintNotApproved,
                ),
                _,
            ) => (Kind::ApprovalAwaited, ERROR),
            (_, Level::Error) if notice.commit.is_some() => (Kind::RolloutFailed, ERROR),
            (_, Level::Error) if notice.sync.is_none() => (Kind::Problem, DOWN),
            _ if notice.commit.is_some() && report.rollout.is_some() => {
                (Kind::RolloutStuck, WARNING)
            }
            _ => (Kind::Problem, WARNING),
        };
        let subject = notice
            .commit
            .clone()
            .unwrap_or_else(|| notice.machines.join(" "));
        self.add(format!("{} {subject}", notice.reason), kind, notice, delay);
    }

    /// An outage speaks for its hosts. It is planned if NICO restarts a member that etcd cannot spare.
    fn judge_outage(&mut self, report: &ClusterReport) {
        if self.current.iter().any(|it| it.key == OUTAGE) {
            self.current.retain(|it| it.message.event != Kind::HostDown);
        }
        let updating = report
            .members()
            .filter(|it| it.state == MachineState::Changing)
            .map(|it| &it.name);
        let restarting = report
            .blockers
            .iter()
            .filter(|it| BlockerClass::of(&it.reason) == BlockerClass::Restarting);
        let changing = BTreeSet::from_iter(updating.chain(restarting.flat_map(|it| &it.machine)));
        let servers = &report.control_plane.machines;
        let costs_quorum =
            servers.len() < 3 && servers.iter().any(|it| changing.contains(&it.name));
        for topic in &mut self.current {
            topic.is_planned = match topic.message.event {
                Kind::ClusterDown => costs_quorum,
                Kind::HostDown => changing.contains(&topic.key),
                _ => false,
            };
        }
    }

    /// The notices about providers are in the order of the spec.
    fn add_providers(&mut self, cluster: &KubernetesCluster, report: &ClusterReport) {
        let names = cluster.spec.notifications.iter().map(|it| &it.name);
        let failing = names.filter(|name| {
            cluster
                .status
                .iter()
                .any(|it| it.failing_providers.contains_key(*name))
        });
        for (name, notice) in failing.zip(
            report
                .explanation
                .problems()
                .filter(|it| it.reason == PROVIDER_FAILED),
        ) {
            self.add(format!("{PROVIDER}{name}"), Kind::Problem, notice, WARNING);
        }
    }

    /// The message changes at the end of life itself, which is worth a second one.
    fn add_support(&mut self, status: &KubernetesClusterStatus) {
        if let Some(support) =
            condition::find(&status.conditions, SUPPORTED).filter(|it| it.status == "False")
        {
            let notice = Notice {
                level: Level::Warning,
                what: "the software needs an update".to_owned(),
                cause: support.message.clone(),
                ..Notice::default()
            };
            self.add(
                format!("support {}", support.message),
                Kind::Problem,
                &notice,
                WARNING,
            );
        }
    }

    fn add_check(&mut self, check: Check, commit: &str, state: CommitState, text: &str) {
        let key = format!("check {commit} {check:?} {text}");
        self.add(key, Kind::Status(state), &about(commit, text), 0)
            .message
            .check = Some(check);
    }

    fn add_previews(&mut self, sync: &GitSync, cluster: &str) {
        for preview in sync
            .status
            .iter()
            .flat_map(|it| &it.previews)
            .filter(|it| it.cluster == cluster)
        {
            let state = match preview.passed {
                None => CommitState::Pending,
                Some(true) => CommitState::Success,
                Some(false) => CommitState::Failure,
            };
            self.add_check(
                Check::Preview(preview.branch.clone()),
                &preview.commit,
                state,
                &preview.message,
            );
        }
    }

    fn add_promotion(&mut self, report: &ClusterReport) {
        let Some(status) = &report.promotion else {
            return;
        };
        for (commit, state, text) in [
            (
                &status.dropped_commit,
                CommitState::Superseded,
                "was not promoted",
            ),
            (&status.introduced_by, CommitState::Success, "is promoted"),
            (
                &status.pending_commit,
                CommitState::Pending,
                &status.message,
            ),
        ] {
            if let Some(commit) = commit {
                self.add_check(
                    Check::Promotion,
                    commit,
                    state,
                    text.trim_start_matches(&format!("commit {commit:.7} ")),
                );
            }
        }
    }

    /// A commit that the sync holds back never enters the cluster's history.
    fn add_sync(&mut self, sync: &GitSync) -> Option<()> {
        let status = sync.status.as_ref()?;
        let (ready, commit) = (
            condition::find(&status.conditions, READY)?,
            status.last_attempted_commit.as_ref()?,
        );
        let (state, text) = match SyncReason::parse(&ready.reason)? {
            SyncReason::InvalidManifests | SyncReason::VerificationFailed => {
                (CommitState::Failure, "was rejected")
            }
            SyncReason::ErasureNotApproved => (CommitState::Pending, "waits for approval"),
            _ => return None,
        };
        let notice = Notice {
            level: Level::Warning,
            cause: status.errors.first().unwrap_or(&ready.message).clone(),
            ..about(commit, text)
        };
        self.add(
            format!("sync {commit} {}", ready.reason),
            Kind::Status(state),
            &notice,
            0,
        );
        if state == CommitState::Pending {
            self.add(
                format!("erasure {commit}"),
                Kind::ApprovalAwaited,
                &notice,
                0,
            );
        }
        Some(())
    }
}

/// Nodes still look ready in the first minute without a quorum.
fn serves(report: &ClusterReport) -> bool {
    let has_leader = report
        .etcd
        .iter()
        .all(|it| it.members.is_empty() || it.members.iter().any(|it| it.healthy));
    !report.silent && report.control_plane.ready_nodes > 0 && has_leader
}

fn is_down(notice: &Notice) -> bool {
    matches!(
        ClusterReason::parse(&notice.reason),
        Some(
            ClusterReason::NodesNotReady
                | ClusterReason::ClusterUnreachable
                | ClusterReason::EtcdQuorumLost
        )
    )
}

pub(crate) fn test_key(id: &str) -> String {
    format!("test {id:.64}")
}

fn about(commit: &str, text: &str) -> Notice {
    Notice {
        what: format!("commit {commit:.7} {text}"),
        commit: Some(commit.to_owned()),
        ..Notice::default()
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::jiff::Timestamp;
    use nico_clusters::report::snapshot::{Known, Snapshot};
    use nico_clusters::report::status::report;
    use serde_json::json;

    use super::*;

    fn topics(status: serde_json::Value) -> Vec<Topic> {
        let cluster = KubernetesCluster {
            status: serde_json::from_value(status).unwrap(),
            ..KubernetesCluster::default()
        };
        let snapshot = Snapshot {
            clusters: Known::of([cluster.clone()]),
            ..Snapshot::default()
        };
        Topics::of(
            &cluster,
            &report(&snapshot, Timestamp::MAX).clusters[0],
            None,
        )
        .current
    }

    #[test]
    fn a_later_commit_with_the_same_systems_gets_only_the_result() {
        for (result, expected) in [
            ("InProgress", &["Status(Pending) a"][..]),
            ("Succeeded", &["Status(Success) a", "Status(Success) b"]),
            (
                "Failed",
                &["RolloutFailed a", "Status(Failure) a", "Status(Failure) b"],
            ),
        ] {
            let topics = topics(
                json!({"history": [{"commit": "b", "introducedBy": "a", "result": result}]}),
            );
            let describe = |it: &Topic| {
                format!(
                    "{:?} {}",
                    it.message.event,
                    it.message.commit.as_ref().unwrap()
                )
            };
            assert_eq!(Vec::from_iter(topics.iter().map(describe)), expected);
        }
    }

    #[test]
    fn the_predecessor_of_a_commit_that_fails_late_is_not_announced_again() {
        for (result, is_announced) in [("InProgress", true), ("Failed", false)] {
            let topics = topics(json!({
                "revision": {"commit": "a", "shortCommit": "a", "configurationHash": "h"},
                "history": [{"commit": "b", "result": result}, {"commit": "a", "result": "Succeeded"}],
            }));
            let finished = topics
                .iter()
                .find(|it| it.message.event == Kind::RolloutFinished);
            assert_eq!(finished.unwrap().delay < i64::MAX, is_announced);
        }
    }

    #[test]
    fn a_failure_without_a_notice_has_its_cause_from_the_history() {
        let message = "not confirmed\nthe host rolled back to its previous system";
        let failure = json!({"machine": "w", "step": "Apply", "message": message});
        let topics =
            topics(json!({"history": [{"commit": "c", "result": "Failed", "failure": failure}]}));
        let Message { what, cause, .. } = &topics[0].message;
        assert_eq!([what, cause], ["commit c has failed on w", "not confirmed"]);
    }

    #[test]
    fn each_state_of_a_cluster_has_its_message() {
        let condition = |kind, reason| json!([{"type": kind, "status": "False", "reason": reason, "message": "cause", "lastTransitionTime": Timestamp::MAX}]);
        let rollout = json!({"targetCommit": "c", "targetHash": "", "updated": 0, "total": 1});
        let blocker =
            json!({"machine": "w", "change": "Update", "reason": "DrainBlocked", "message": ""});
        for (status, expected) in [
            (
                json!({"conditions": condition("BackedUp", "BackupFailed")}),
                "BackupFailed 0",
            ),
            (
                json!({"conditions": condition("Ready", "ClusterUnreachable")}),
                "ClusterDown 30",
            ),
            (
                json!({"pendingRemovals": [{"machine": "w", "message": ""}]}),
                "ApprovalAwaited 5",
            ),
            (
                json!({"conditions": condition("RollingOut", "Staging"), "rollout": rollout}),
                "RolloutStuck 3600",
            ),
            (
                json!({"conditions": condition("RollingOut", "DrainBlocked"), "rollout": rollout, "blockers": [blocker]}),
                "RolloutStuck 300",
            ),
            (
                json!({"conditions": condition("Supported", "NixosEndOfLife")}),
                "Problem 300",
            ),
            (
                json!({"promotion": {"pendingCommit": "c"}}),
                "Status(Pending) 0",
            ),
            (
                json!({"history": [{"commit": "c", "result": "Superseded"}]}),
                "Status(Superseded) 0",
            ),
        ] {
            let topics = topics(status);
            assert_eq!(
                Vec::from_iter(
                    topics
                        .iter()
                        .map(|it| format!("{:?} {}", it.message.event, it.delay))
                ),
                [expected]
            );
        }
    }
}
