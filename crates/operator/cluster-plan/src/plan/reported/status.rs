//! The status of a cluster, computed only from observed state.
//!
//! - [`overall`]: `Ready` and the phase; [`kstatus`]: the same for Helm and Flux
//! - [`machines`]: the selected machines and their Nodes; [`kubeconfig`]: the published kubeconfig
//! - [`rollout`]: the progress of a rollout; [`history`]: the deployed commits
//! - [`secrets`]: the exposure of secrets; [`certificates`]: their expiry
//! - [`support`]: the end of life of the software; [`soak`]: how long it has been healthy
//! - [`control_plane`]: distribution, API servers and etcd; [`pod_tests`]: whether Pods can run

mod certificates;
mod control_plane;
mod history;
mod kstatus;
mod kubeconfig;
mod machines;
mod overall;
mod pod_tests;
mod rollout;
mod secrets;
mod soak;
mod support;

use std::collections::BTreeMap;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::comparison::Verdict;
use nico_api::condition::{self, ConditionStatus};
use nico_api::kubernetes_cluster::{KubernetesClusterStatus, Phase, Revision, conditions as kind};
use nico_api::names::MachineName;
use nico_api::node_change::{FailedStep, Failure};
use nico_api::reason::ClusterReason as Reason;

use crate::naming;
use crate::observed::{Comparison, KubeconfigState, Observed, Source};
use crate::plan::steps::stop;
use crate::role::Role;

use crate::plan::desired::selection::PlaneSelection;
use crate::plan::desired::{restart, rollback};
use crate::plan::known::history::last_status;
use crate::plan::known::inventory::Inventory;
use crate::plan::known::readiness::MachineState;
use crate::plan::permitted::blocker::Blocked;
use crate::plan::steps::assessment::Assessment;
use crate::plan::steps::deletion::Deletion;
use crate::plan::steps::rollout::State;
use crate::plan::steps::{backups, restore};

/// The status, reason and message of one condition.
#[derive(Clone, Debug, PartialEq, Eq)]
struct ConditionState {
    status: ConditionStatus,
    reason: Reason,
    message: String,
}

impl ConditionState {
    fn new(status: impl Into<ConditionStatus>, reason: Reason, message: impl Into<String>) -> Self {
        Self {
            status: status.into(),
            reason,
            message: message.into(),
        }
    }

    fn is_true(&self) -> bool {
        self.status == ConditionStatus::True
    }
}

/// The status of a cluster that is not being deleted.
pub fn of(
    inventory: &Inventory<'_>,
    assessment: &Assessment,
    now: Timestamp,
) -> KubernetesClusterStatus {
    let observed = inventory.observed;
    let report = Report {
        inventory,
        observed,
        assessment,
        now,
    };
    let selected = report.machines_selected();
    let source = report.source_resolved();
    let control_plane = report.plane_ready(Role::ControlPlane, &assessment.selection.control_plane);
    let data_plane = report.plane_ready(Role::Worker, &assessment.selection.workers);
    let kubeconfig = report.kubeconfig_available(&control_plane);
    let nodes = report.nodes_healthy();
    let rolling_out = report.rolling_out();
    let planes = [&control_plane, &data_plane];
    let ready = report.ready(&selected, &source, &rolling_out, planes, &kubeconfig);
    let phase = report.phase(&ready, &source);

    let mut status = report.counts();
    status.phase = Some(phase);
    status.authority = crate::plan::desired::identity::authority(observed, now);
    let deployed = report.deployed(&ready);
    status.history = report.history(deployed.is_some());
    status.revision = deployed
        .or_else(|| report.revision_before_late_failure())
        .or(last_status(observed).revision)
        .map(|it| report.with_latest_commit(it));
    status.source = assessment
        .source
        .clone()
        .map(Box::new)
        .or(last_status(observed).source);
    status.rollback = match observed.source {
        Source::Resolved { .. } => rollback::active(observed),
        Source::Unresolved(_) => last_status(observed).rollback,
    };
    status.observed_generation = observed.cluster.metadata.generation;
    let (secrets_protected, exposed_secrets) = report.secrets();
    status.exposed_secrets = exposed_secrets;
    status.conditions = with_conditions(
        observed,
        now,
        [
            (kind::READY, ready.clone()),
            (kind::MACHINES_SELECTED, selected),
            (kind::SOURCE_RESOLVED, source),
            (kind::CONTROL_PLANE_READY, control_plane),
            (kind::DATA_PLANE_READY, data_plane),
            (kind::KUBECONFIG_AVAILABLE, kubeconfig),
            (kind::NODES_HEALTHY, nodes),
            (kind::ETCD_HEALTHY, report.etcd_healthy()),
            (kind::ROLLING_OUT, rolling_out.clone()),
            (kind::PAUSED, report.paused()),
            (kind::SECRETS_PROTECTED, secrets_protected),
        ],
    );
    report.set_kstatus(&mut status, &ready, &rolling_out);
    status.outage = report.outage(&status.conditions);
    let is_selected = |name: &str| {
        assessment
            .members
            .iter()
            .any(|it| it.machine.as_str() == name)
    };
    status.restart = restart::status(inventory, is_selected, &assessment.rollout.restarts);
    match report.certificates() {
        Some((
            certificate,
            ConditionState {
                status: truth,
                reason,
                message,
            },
        )) => {
            let (conditions, generation) = (&mut status.conditions, status.observed_generation);
            condition::set(
                conditions,
                kind::CERTIFICATES_VALID,
                truth,
                reason,
                message,
                generation,
                now,
            );
            status.certificate = Some(certificate);
        }
        None => condition::remove(&mut status.conditions, kind::CERTIFICATES_VALID),
    }
    report.set_support(&mut status);
    report.set_soak(&mut status);
    let kept = || {
        last_status(observed)
            .promotion
            .filter(|_| observed.cluster.spec.promotion.is_some())
    };
    status.promotion = observed.promotion.clone().or_else(kept);
    status.last_backup = backups::last(observed);
    status.restore =
        (observed.restore.as_ref()).map(|it| restore::progress(&assessment.members, it));
    let (reason, message) = backups::condition(observed, now);
    let truth = match reason {
        Reason::NoBackupYet => ConditionStatus::Unknown,
        _ => (reason == Reason::BackupSucceeded).into(),
    };
    let (conditions, generation) = (&mut status.conditions, status.observed_generation);
    condition::set(
        conditions,
        kind::BACKED_UP,
        truth,
        reason,
        message,
        generation,
        now,
    );
    status
}

/// The status of a cluster that is being deleted: the last status, plus the deletion's progress.
pub(crate) fn while_deleting(
    observed: &Observed,
    deletion: &Deletion,
    now: Timestamp,
) -> KubernetesClusterStatus {
    let ready = ConditionState::new(false, deletion.reason, &*deletion.message);
    KubernetesClusterStatus {
        phase: Some(Phase::Deleting),
        observed_generation: observed.cluster.metadata.generation,
        applied_machines: applied_machines(observed),
        blockers: vec![],
        unhealthy_nodes: vec![],
        pod_tests: None,
        pending_removals: vec![],
        pending_taints: vec![],
        disturbed_workloads: vec![],
        critical_settings: None,
        last_backup: backups::last(observed),
        restore: None,
        conditions: with_conditions(observed, now, [(kind::READY, ready)]),
        ..last_status(observed)
    }
}

/// The status of a cluster that a user has stopped. It keeps the rollout as it was, and reports no failures.
pub(crate) fn while_stopped(
    observed: &Observed,
    progress: &stop::Progress,
    now: Timestamp,
) -> KubernetesClusterStatus {
    let last = last_status(observed);
    let kinds = [
        kind::READY,
        kind::CONTROL_PLANE_READY,
        kind::DATA_PLANE_READY,
        kind::NODES_HEALTHY,
        kind::ETCD_HEALTHY,
    ];
    let states = kinds.map(|it| {
        (
            it,
            ConditionState::new(false, progress.reason, &*progress.message),
        )
    });
    let mut status = KubernetesClusterStatus {
        phase: Some(Phase::Stopped),
        observed_generation: observed.cluster.metadata.generation,
        blockers: vec![],
        unhealthy_nodes: vec![],
        disturbed_workloads: vec![],
        api_servers: vec![],
        etcd: None,
        healthy_since: None,
        last_backup: backups::last(observed),
        conditions: with_conditions(observed, now, states),
        ..last
    };
    for (plane, summary, members) in [
        (
            &mut status.control_plane,
            &mut status.control_plane_ready,
            &status.selected_control_plane_machines,
        ),
        (
            &mut status.data_plane,
            &mut status.data_plane_ready,
            &status.selected_data_plane_machines,
        ),
    ] {
        let plane = plane.get_or_insert_default();
        plane.ready_machines = members
            .iter()
            .filter(|it| progress.ready.contains(it))
            .cloned()
            .collect();
        plane.ready = count(plane.ready_machines.iter());
        plane.ready_nodes = Some(plane.ready);
        *summary = Some(format!("{}/{}", plane.ready, plane.total));
    }
    status
}

fn with_conditions<const N: usize>(
    observed: &Observed,
    now: Timestamp,
    states: [(&str, ConditionState); N],
) -> Vec<k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition> {
    let mut conditions = last_status(observed).conditions;
    for (kind, state) in states {
        condition::set(
            &mut conditions,
            kind,
            state.status,
            state.reason,
            state.message,
            observed.cluster.metadata.generation,
            now,
        );
    }
    conditions
}

fn applied_machines(observed: &Observed) -> BTreeMap<String, String> {
    observed
        .configurations
        .values()
        .map(|configuration| {
            let machine = configuration.spec.machine_ref.name.clone();
            (machine, configuration.name_any())
        })
        .collect()
}

struct Report<'a> {
    inventory: &'a Inventory<'a>,
    observed: &'a Observed,
    assessment: &'a Assessment,
    now: Timestamp,
}

impl Report<'_> {
    fn members(&self, role: Role) -> impl Iterator<Item = &MachineState> {
        self.assessment
            .members
            .iter()
            .filter(move |member| member.role == role)
    }

    fn drifted(&self) -> impl Iterator<Item = &MachineName> {
        let members = self.assessment.members.iter();
        members.filter(|it| it.has_drifted).map(|it| &it.machine)
    }

    fn source_resolved(&self) -> ConditionState {
        match &self.observed.source {
            Source::Resolved { .. }
                if let Comparison::Done {
                    from,
                    to,
                    verdict: Verdict::Unknown(cause),
                } = &self.observed.comparison
                    && self
                        .assessment
                        .source
                        .iter()
                        .any(|it| it.latest_commit == from.as_str()) =>
            {
                ConditionState::new(
                    false,
                    Reason::GitFailed,
                    format!("cannot tell whether commit {to} changes a system: {cause}"),
                )
            }
            Source::Resolved { repository, commit } if self.observed.promotion.is_some() => {
                ConditionState::new(
                    true,
                    Reason::Resolved,
                    format!("commit {commit} of {repository} is promoted"),
                )
            }
            Source::Resolved { repository, commit } => {
                let reference = self.observed.cluster.spec.reference.as_deref();
                let reference = reference
                    .filter(|text| !text.is_empty())
                    .unwrap_or("the default branch");
                ConditionState::new(
                    true,
                    Reason::Resolved,
                    format!("{reference} of {repository} resolves to commit {commit}"),
                )
            }
            Source::Unresolved(problem) => {
                ConditionState::new(false, problem.reason, &*problem.message)
            }
        }
    }

    /// Turns a true condition into Unknown if it rests on stale data from the workload cluster. During a
    /// short outage, a condition that was already true stays true, but no other condition becomes true.
    fn unless_uncertain(&self, kind: &str, state: ConditionState) -> ConditionState {
        let workload = &self.observed.workload;
        let was_true = condition::is_true(&last_status(self.observed).conditions, kind);
        match workload.uncertainty(self.now) {
            Some(why)
                if state.is_true() && (!was_true || workload.is_long_unreachable(self.now)) =>
            {
                ConditionState::new(ConditionStatus::Unknown, Reason::ClusterUnreachable, why)
            }
            _ => state,
        }
    }

    fn paused(&self) -> ConditionState {
        if self.observed.cluster.is_paused() {
            let name = self.observed.name();
            let message = format!("no machine is changed until you run `nico resume {name}`");
            ConditionState::new(true, Reason::Paused, message)
        } else {
            ConditionState::new(false, Reason::NotPaused, "the cluster is not paused")
        }
    }

    /// The desired revision, if all nodes run it. A new cluster must also be ready.
    fn deployed(&self, ready: &ConditionState) -> Option<Revision> {
        let is_established = last_status(self.observed).revision.is_some();
        let members = &self.assessment.members;
        let all_are_current = !members.is_empty()
            && !self.is_changing()
            && members.iter().all(MachineState::is_current);
        let desired_state = self.assessment.desired_state.as_ref()?;
        (all_are_current && (is_established || ready.is_true())).then(|| desired_state.revision())
    }

    /// The revision to which the nodes return, if a commit has failed after its rollout had ended.
    fn revision_before_late_failure(&self) -> Option<Revision> {
        let (machine, failure) = self.late_failure()?;
        let deployed = last_status(self.observed).revision;
        let deployed = deployed.filter(|it| failure.commit.as_ref() == Some(it.applied()))?;
        let mut members = self.assessment.members.iter();
        let record = &members.find(|it| it.machine == *machine)?.record;
        let commit = &record.previous.as_ref()?.reference;
        Some(Revision::new(commit, &deployed.configuration_hash))
    }

    /// The failure that has stopped the rollout, if it is one that the watch can find after the rollout's end.
    fn late_failure(&self) -> Option<(&MachineName, &Failure)> {
        let State::Failed { machine, failure } = &self.assessment.rollout.state else {
            return None;
        };
        let mut members = self.assessment.members.iter();
        let is_watched = members.any(MachineState::is_watched_after_rollout);
        (is_watched && matches!(failure.step, FailedStep::PodStart | FailedStep::Watch))
            .then_some((machine, failure))
    }

    /// Gives a deployed revision the name of the latest commit with its systems.
    fn with_latest_commit(&self, revision: Revision) -> Revision {
        let Some(source) = self
            .assessment
            .source
            .as_ref()
            .filter(|it| it.commit == *revision.applied())
        else {
            return revision;
        };
        Revision {
            applied_commit: (source.commit != source.latest_commit).then(|| source.commit.clone()),
            ..Revision::new(&source.latest_commit, &revision.configuration_hash)
        }
    }

    /// Whether the desired revision cannot be deployed until an input changes.
    fn has_failed(&self) -> bool {
        let state = &self.assessment.rollout.state;
        matches!(state, State::Failed { .. } | State::Refused(_))
            || self.assessment.members.iter().any(MachineState::is_stalled)
    }

    /// The fields of the status that do not depend on the conditions.
    fn counts(&self) -> KubernetesClusterStatus {
        let selection = &self.assessment.selection;
        let names =
            |plane: &PlaneSelection| plane.members.iter().map(ToString::to_string).collect();
        let control_plane = self.plane(Role::ControlPlane, &selection.control_plane);
        let data_plane = self.plane(Role::Worker, &selection.workers);
        let is_published = matches!(self.observed.kubeconfig, KubeconfigState::Published(_));
        KubernetesClusterStatus {
            control_plane_ready: Some(format!("{}/{}", control_plane.ready, control_plane.total)),
            data_plane_ready: Some(format!("{}/{}", data_plane.ready, data_plane.total)),
            control_plane: Some(control_plane),
            data_plane: Some(data_plane),
            kubeconfig_secret: is_published.then(|| naming::kubeconfig(&self.observed.name())),
            applied_machines: applied_machines(self.observed),
            selected_control_plane_machines: names(&selection.control_plane),
            selected_data_plane_machines: names(&selection.workers),
            drifted_machines: self.drifted().map(ToString::to_string).collect(),
            machines_without_node: (self.inventory.iter())
                .filter(|(_, view)| view.is_nodeless)
                .map(|(name, _)| name.to_string())
                .collect(),
            rollout: self.rollout(),
            blockers: self
                .assessment
                .rollout
                .blocked
                .iter()
                .map(Blocked::status)
                .collect(),
            pending_removals: self.assessment.pending_removals.clone(),
            pending_taints: self.assessment.pending_taints.clone(),
            disturbed_workloads: self.assessment.rollout.disturbed.clone(),
            critical_settings: self.assessment.critical_settings.clone(),
            unhealthy_nodes: self.unhealthy_nodes(),
            pod_tests: self.pod_tests(),
            distribution: self.distribution(),
            api_servers: self.api_servers(),
            etcd: self.etcd(),
            ..KubernetesClusterStatus::default()
        }
    }
}

fn count(items: impl Iterator) -> i32 {
    i32::try_from(items.count()).unwrap_or(i32::MAX)
}
