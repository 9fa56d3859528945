//! Builds the report of `nico status` from a snapshot. Performs no I/O.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::etcd_backup::LastBackup;
use nico_api::explanation::Explanation;
use nico_api::kubernetes_cluster::{KubernetesClusterStatus, Phase, conditions as kind};
use nico_api::reason::ClusterReason;
use nico_api::{GitSync, KubernetesCluster, condition};
use nico_cluster_plan::role::Role;

use crate::report::{activity, machine_state};

use crate::report::explanation::Subject;
use crate::report::lane::Lane;
use crate::report::members::ClusterInputs;
use crate::report::snapshot::Snapshot;

use super::{ClusterReport, Concern, StatusReport};

/// Builds the status report for the clusters in a snapshot.
pub fn report(snapshot: &Snapshot, now: Timestamp) -> StatusReport {
    StatusReport {
        observed_at: Time(now),
        api: None,
        clusters: snapshot
            .clusters
            .iter()
            .map(|cluster| of_cluster(snapshot, cluster, now))
            .collect(),
        unread: snapshot.unread(),
        operator: snapshot.operator_absence(now),
        syncs: snapshot.syncs.iter().map(GitSync::summary).collect(),
        server_failure: snapshot.server.failure.clone(),
        server_warnings: snapshot.server.warnings.clone(),
        warnings: nico_validation::ineffective_outside_clusters(
            snapshot.machines.iter(),
            snapshot.configurations.iter(),
            snapshot.syncs.iter(),
            snapshot.operations.iter(),
        ),
    }
}

fn of_cluster(snapshot: &Snapshot, cluster: &KubernetesCluster, now: Timestamp) -> ClusterReport {
    let status = cluster.status.clone().unwrap_or_default();
    let ready = condition::find(&status.conditions, kind::READY);
    let is_current = status.observed_generation == cluster.metadata.generation;
    let inputs = ClusterInputs::new(snapshot, cluster, &status);
    let (control_plane, data_plane) = (
        inputs.plane(Role::ControlPlane, &status.selected_control_plane_machines),
        inputs.plane(Role::Worker, &status.selected_data_plane_machines),
    );
    let shown = [&control_plane, &data_plane]
        .into_iter()
        .flat_map(|plane| plane.machines.iter().map(|machine| machine.name.clone()))
        .collect();
    let mut report = ClusterReport {
        explanation: Explanation::default(),
        namespace: cluster.namespace().unwrap_or_default(),
        name: cluster.name_any(),
        phase: match cluster.metadata.deletion_timestamp {
            Some(_) => Some(Phase::Deleting),
            None => status.phase,
        },
        ready: is_current && ready.is_some_and(|ready| ready.status == "True"),
        silent: machine_state::is_unreachable(&status),
        since: ready.map(|ready| ready.last_transition_time.clone()),
        revision: status.revision.clone(),
        source: status.source.as_deref().cloned(),
        desired_commit: status.history.first().map(|it| it.commit.clone()),
        rollout: status.rollout.clone().filter(|_| is_rolling_out(&status)),
        rollback: status.rollback.clone(),
        promotion: status.promotion.as_deref().cloned(),
        restart: status.restart.clone(),
        certificate: status.certificate.clone(),
        blockers: status.blockers.clone(),
        distribution: status.distribution.clone(),
        etcd: status.etcd.clone(),
        last_backup: status.last_backup.clone(),
        activity: activity::summary(inputs.configurations.values().copied()),
        waits_for: concerns(&status),
        warnings: [
            warnings(&status),
            inputs.ineffective_settings([&control_plane, &data_plane]),
        ]
        .concat(),
        has_only_local_backups: status.last_backup.iter().any(LastBackup::is_only_local),
        own_host: None,
        leaving: inputs.leaving(&shown),
        control_plane,
        data_plane,
    };
    let machines =
        (report.machines()).filter_map(|it| snapshot.machines.get(&report.namespace, &it.name));
    report.own_host =
        nico_cluster_plan::plan::forecast::own_host(machines).map(|(machine, message)| {
            super::OwnHost {
                machine: machine.name_any(),
                message,
            }
        });
    let target = report.target().unwrap_or_default();
    let lanes = report.machines().map(|machine| {
        let configuration = inputs.configurations.get(&*machine.name);
        Lane::of(machine, configuration.copied(), target)
    });
    let subject = Subject {
        snapshot,
        cluster,
        report: &report,
        lanes: lanes.collect(),
        now,
    };
    report.explanation = subject.explain();
    report
}

/// The messages of the conditions that need attention although the cluster works.
fn warnings(status: &KubernetesClusterStatus) -> Vec<String> {
    let is_warning = |condition: &&Condition| match condition.type_.as_str() {
        kind::SECRETS_PROTECTED | kind::BACKED_UP => condition.status == "False",
        kind::SUPPORTED => condition.status != "True",
        kind::KUBECONFIG_AVAILABLE => condition.reason == ClusterReason::KubeconfigEnding.as_str(),
        _ => false,
    };
    let warnings = status.conditions.iter().filter(is_warning);
    warnings.map(|it| it.message.clone()).collect()
}

/// Whether a rollout is in progress, or stopped before it finished.
fn is_rolling_out(status: &KubernetesClusterStatus) -> bool {
    condition::find(&status.conditions, kind::ROLLING_OUT).is_some_and(|rolling| {
        !matches!(
            ClusterReason::parse(&rolling.reason),
            Some(ClusterReason::Finished | ClusterReason::NotStarted)
        )
    })
}

/// Returns the conditions that differ from those of a healthy, idle cluster. Omits conditions that
/// repeat another one's message, and those that only wait for the control plane, which
/// `ControlPlaneReady` already explains. For a cluster that is stopped or being deleted, only `Ready` is kept.
fn concerns(status: &KubernetesClusterStatus) -> Vec<Concern> {
    let control_plane = condition::find(&status.conditions, kind::CONTROL_PLANE_READY);
    let control_plane_is_ready = control_plane.is_some_and(|plane| plane.status == "True");
    let has_one_cause = matches!(status.phase, Some(Phase::Deleting | Phase::Stopped));
    let waits_for_control_plane = |condition: &Condition| {
        !control_plane_is_ready
            && condition.type_ != kind::CONTROL_PLANE_READY
            && condition.reason == ClusterReason::WaitingForControlPlane.as_str()
    };
    let is_healthy = |condition: &Condition| match condition.type_.as_str() {
        kind::PAUSED => condition.status == "False",
        kind::SECRETS_PROTECTED | kind::SUPPORTED | kind::BACKED_UP | kind::CERTIFICATES_VALID => {
            true
        }
        kind::ETCD_HEALTHY => condition.status != "False",
        kind::ROLLING_OUT => !is_rolling_out(status),
        _ => condition.status == "True",
    };
    let mut concerns: Vec<Concern> = vec![];
    let unhealthy = status
        .conditions
        .iter()
        .filter(|condition| !is_healthy(condition) && !waits_for_control_plane(condition))
        .filter(|condition| !has_one_cause || condition.type_ == kind::READY);
    // `Ready` repeats the message of the first failing condition, so it is considered last.
    let (ready, others): (Vec<_>, Vec<_>) =
        unhealthy.partition(|condition| condition.type_ == kind::READY);
    for condition in others.into_iter().chain(ready) {
        let is_duplicate = concerns
            .iter()
            .any(|concern| concern.message == condition.message);
        if !is_duplicate {
            concerns.push(Concern {
                condition: condition.type_.clone(),
                reason: condition.reason.clone(),
                message: condition.message.clone(),
                since: condition.last_transition_time.clone(),
            });
        }
    }
    concerns
}
