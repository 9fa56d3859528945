//! Explains the state of a cluster for all views. Performs no I/O.
//!
//! This file words the activity of the cluster and whether it serves. [`ranking`] collects the notices from the other
//! modules. They decide by reasons and fields, and only quote messages.

mod conditions;
mod etcd;
mod failures;
mod grouping;
mod hosts;
mod lockouts;
mod pods;
mod power;
mod promotion;
mod protection;
mod ranking;
mod refusals;
mod remediation;
mod requests;
mod restarts;
mod suspicion;
mod waits;

use k8s_openapi::jiff::Timestamp;
use nico_api::KubernetesCluster;
use nico_api::explanation::{Explanation, Level, Notice};
use nico_api::kubernetes_cluster::Phase;
use nico_api::kubernetes_cluster::conditions::{CONTROL_PLANE_READY, DATA_PLANE_READY, READY};
use nico_api::reason::{BlockerClass, ClusterReason};

pub use hosts::advice;

use super::cause::Cause;
use super::lane::{Lane, Stage, Status};
use super::snapshot::Snapshot;
use super::status::{ClusterReport, Concern};
use super::text::{sentence, short};

/// The inputs of one cluster's explanation.
pub(super) struct Subject<'a> {
    pub(super) snapshot: &'a Snapshot,
    pub(super) cluster: &'a KubernetesCluster,
    pub(super) report: &'a ClusterReport,
    /// The control plane nodes, the workers, and the machines that are leaving.
    pub(super) lanes: Vec<Lane<'a>>,
    pub(super) now: Timestamp,
}

impl Subject<'_> {
    pub(super) fn explain(&self) -> Explanation {
        let notices = ranking::notices(self);
        let (ready, total) = self.report.nodes();
        Explanation {
            namespace: self.report.namespace.clone(),
            cluster: self.report.name.clone(),
            activity: sentence(&self.activity(&notices)),
            in_progress: self.report.rollout.is_some()
                || self.report.running().is_none()
                || self.is_deleted()
                || self.concern(ClusterReason::Restoring).is_some(),
            service: sentence(&self.service()),
            healthy: ready == total
                && self.concern(ClusterReason::EtcdReadOnly).is_none()
                && self.concern(ClusterReason::DataLost).is_none()
                && !self.report.silent
                && !etcd::has_no_leader(self)
                && self.report.running().is_some(),
            notices,
        }
    }

    fn is_deleted(&self) -> bool {
        self.report.phase == Some(Phase::Deleting)
    }

    /// The condition `Ready` of a cluster that a user has stopped.
    fn stop(&self) -> Option<&Concern> {
        let reasons = [
            ClusterReason::Stopping,
            ClusterReason::Stopped,
            ClusterReason::Starting,
        ];
        reasons.into_iter().find_map(|it| self.concern(it))
    }

    /// Returns the most specific condition with this reason. The summaries only add to its message.
    fn concern(&self, reason: ClusterReason) -> Option<&Concern> {
        let summaries = [CONTROL_PLANE_READY, DATA_PLANE_READY, READY];
        let concerns = self.report.waits_for.iter();
        let concerns = concerns.filter(|it| it.reason == reason.as_str());
        concerns.min_by_key(|it| summaries.iter().position(|kind| *kind == it.condition))
    }

    fn unconfirmed_deletion(&self) -> Option<&Concern> {
        self.concern(ClusterReason::DeletionNotConfirmed)
    }

    /// Returns a `nico` command line about the object `name`, in backticks.
    fn command(&self, verb: &str, name: &str) -> String {
        match self.report.namespace.as_str() {
            "default" => format!("`nico {verb} {name}`"),
            namespace => format!("`nico {verb} {name} --namespace {namespace}`"),
        }
    }

    fn activity(&self, notices: &[Notice]) -> String {
        let report = self.report;
        let deployed = report.target().unwrap_or_default();
        let target = short(report.origin_of(deployed));
        let first_line = |it: &Concern| Cause::of(&it.message).headline;
        if let Some(stop) = self.stop() {
            return stop.message.clone();
        }
        if let Some(restore) = self.concern(ClusterReason::Restoring) {
            return format!("restoring the cluster: {}", first_line(restore));
        }
        if self
            .concern(ClusterReason::ManagedByAnotherServer)
            .is_some()
        {
            return "this server changes nothing".to_owned();
        }
        let has_problems = notices.iter().any(|it| it.level > Level::Info);
        let doing = self.running_stages().or_else(|| {
            let mut blockers = report.blockers.iter().filter(|it| !waits::explains(it));
            let blocker =
                blockers.find(|it| BlockerClass::of(&it.reason) != BlockerClass::Restarting);
            let blocker = blocker.map(|it| Cause::of(&it.message).headline);
            // A notice has the cause already.
            (blocker.or_else(|| report.waits_for.first().map(first_line))).filter(|_| !has_problems)
        });
        let with = |task: String| match doing.as_deref() {
            None | Some("") => task,
            Some(doing) => format!("{task}: {doing}"),
        };
        let has_failed = report.phase == Some(Phase::Failed);
        let is_idle = self.lanes.iter().all(|it| it.status != Status::Running);
        match (&report.rollout, report.running()) {
            _ if self.cluster.is_deletion_paused() => "the deletion is paused".to_owned(),
            _ if self.unconfirmed_deletion().is_some() => {
                "the deletion waits for a confirmation".to_owned()
            }
            _ if self.is_deleted() => with("deleting the cluster".to_owned()),
            _ if report.phase.is_none() => "waiting for the operator".to_owned(),
            (_, None) if has_failed => "the creation of the cluster has stopped".to_owned(),
            (_, None) => with("creating the cluster".to_owned()),
            (Some(_), _) if has_failed => format!("the rollout of {target} has stopped"),
            (Some(_), _) if self.cluster.is_paused() && is_idle => {
                format!("the rollout of {target} is paused")
            }
            (Some(_), _) if self.concern(ClusterReason::DrainBlocked).is_some() => {
                format!("the rollout of {target} is stuck at a drain")
            }
            (Some(_), _) if self.concern(ClusterReason::OutsideWindow).is_some() => {
                format!("commit {target} is staged, and waits for a maintenance window")
            }
            (Some(_), _) if self.concern(ClusterReason::SettingNotApproved).is_some() => {
                format!("commit {target} is staged, and waits for approval")
            }
            (Some(_), _) if self.concern(ClusterReason::GateClosed).is_some() => {
                format!("the rollout of {target} waits for a gate")
            }
            (Some(rollout), _) if rollout.changed == Some(0) => {
                format!(
                    "commit {} changes no system, so no node is drained or restarted",
                    short(deployed)
                )
            }
            (Some(_), _) if doing.is_none() && has_problems => {
                format!("the rollout of {target} is waiting")
            }
            (Some(_), _) if report.rollback.is_some() => with(format!("rolling back to {target}")),
            (Some(_), _) => with(format!("rolling out {target}")),
            (None, Some(running)) => match doing.filter(|_| !report.ready) {
                Some(doing) => doing,
                None if let Some(next) = report
                    .source
                    .as_ref()
                    .and_then(|it| it.pending_commit.as_ref()) =>
                {
                    format!("evaluating commit {}", short(next))
                }
                None if let Some(latest) =
                    report.revision.as_ref().filter(|it| it.commit != running) =>
                {
                    format!(
                        "commit {} is deployed, with the systems of {}",
                        latest.short_commit,
                        short(running)
                    )
                }
                None => format!("commit {} is deployed", short(running)),
            },
        }
    }

    /// Names the machines at each stage that is running, such as `verifying w-03, activating w-04`.
    fn running_stages(&self) -> Option<String> {
        let at = |stage: Stage| {
            let lanes = self.lanes.iter();
            let lanes = lanes.filter(|it| it.status == Status::Running && it.stage == stage);
            let names = Vec::from_iter(lanes.map(|it| it.machine.name.clone()));
            (!names.is_empty()).then(|| format!("{} {}", stage.participle(), listed(&names)))
        };
        let stages = Vec::from_iter(Stage::ALL.into_iter().rev().filter_map(at));
        (!stages.is_empty()).then(|| stages.join(", "))
    }

    fn service(&self) -> String {
        if self.concern(ClusterReason::DataLost).is_some() {
            return "the new cluster has none of the earlier one's objects".to_owned();
        }
        let report = self.report;
        let (ready, total) = report.nodes();
        let nodes = format!("{ready} of {total} nodes are ready");
        let members = || report.members();
        match report.running() {
            _ if self.cluster.is_deletion_paused() || self.unconfirmed_deletion().is_some() => {
                "no further host is reset".to_owned()
            }
            _ if self.is_deleted() => "the cluster is being shut down".to_owned(),
            _ if self.stop().is_some() => nodes,
            _ if self.concern(ClusterReason::EtcdQuorumLost).is_some() => {
                "the cluster's API is down, and Pods that are running keep running".to_owned()
            }
            _ if self.concern(ClusterReason::EtcdReadOnly).is_some() => {
                "the cluster's API is read-only, and Pods that are running keep running".to_owned()
            }
            _ if report.silent || etcd::has_no_leader(self) => {
                "NICO cannot tell whether the cluster serves".to_owned()
            }
            None => format!("the cluster has not been ready yet, and {nodes}"),
            Some(_) if report.control_plane.ready_nodes == 0 => {
                "the cluster does not serve: no control plane node is ready".to_owned()
            }
            Some(running)
                if report.target() == Some(running)
                    && self
                        .cluster
                        .status
                        .iter()
                        .any(|it| !it.drifted_machines.is_empty()) =>
            {
                nodes
            }
            Some(running) if report.target() == Some(running) => {
                format!("the cluster runs {}, and {nodes}", short(running))
            }
            Some(running) => {
                let kept =
                    members().filter(|it| it.revision.as_deref().is_none_or(|it| it == running));
                match (kept.count(), short(running)) {
                    (kept, running) if kept == members().count() => {
                        format!("the cluster still runs {running}, and {nodes}")
                    }
                    (0, _) => nodes,
                    (kept, running) => {
                        format!("{nodes}, and {running} is still on {kept} of {total}")
                    }
                }
            }
        }
    }
}

/// Names up to three machines, and counts more.
fn listed(names: &[String]) -> String {
    match names {
        [] => String::new(),
        [only] => only.clone(),
        [rest @ .., last] if names.len() <= 3 => format!("{} and {last}", rest.join(", ")),
        _ => format!("{} machines", names.len()),
    }
}
