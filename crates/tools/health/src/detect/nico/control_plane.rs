//! Problems of a cluster's API and etcd, for the detector in [`super::clusters`]. A rollout or a
//! pause never hides an outage.

use nico_api::kubernetes_cluster::conditions::{CONTROL_PLANE_READY, ETCD_HEALTHY};
use nico_api::reason::{BlockerClass, ClusterReason as Reason};

use super::clusters::Problem;
use super::machines::is_changed;
use crate::detect::Context;
use crate::facts::meta::{Condition, condition};
use crate::facts::nico::{Cluster, Configuration, EtcdMember};
use crate::issue::{ObjectRef, Severity};
use crate::thresholds::Span;

/// After a short interruption, the operator keeps the reason `ClusterUnreachable` for 90 seconds.
pub(super) const OUTAGE: Span = Span::minutes(2);

/// The API of the workload cluster does not answer.
pub(super) fn unreachable(context: &Context<'_>, cluster: &Cluster) -> Option<Problem> {
    // A condition keeps its time when only its reason changes, so the newest is the most accurate.
    let conditions = cluster.status.conditions.iter();
    let condition = conditions
        .filter(|it| !it.is_true() && it.has_reason(&[Reason::ClusterUnreachable]))
        .max_by_key(|it| it.last_transition_time)?;
    let machines = context.world.machines.iter();
    let control_planes = machines.filter(|machine| cluster.has_control_plane(machine));
    let severity = match context.lasts(condition.last_transition_time, OUTAGE) {
        true => Severity::Critical,
        false => Severity::Warning,
    };
    let suspects = suspects(context, cluster, control_planes.map(|it| &it.metadata.name));
    Some(Problem::new(
        severity,
        "its API does not respond",
        condition,
        suspects,
    ))
}

/// The API server of at least one control plane is not ready.
pub(super) fn api_servers(context: &Context<'_>, cluster: &Cluster) -> Option<Problem> {
    let condition = failed(cluster, CONTROL_PLANE_READY, Reason::ApiServerNotReady)?;
    let servers = &cluster.status.api_servers;
    let (severity, summary) = match !servers.is_empty() && servers.iter().all(|it| !it.ready) {
        true => (Severity::Critical, "no API server is ready"),
        false => (Severity::Warning, "an API server is not ready"),
    };
    let unready = servers.iter().filter(|it| !it.ready);
    let suspects = suspects(context, cluster, unready.map(|it| &it.machine));
    Some(Problem::new(severity, summary, condition, suspects))
}

/// etcd has a quorum, but is unhealthy in a way that no change in progress explains.
pub(super) fn degraded_etcd(context: &Context<'_>, cluster: &Cluster) -> Option<Problem> {
    let degraded = failed(cluster, ETCD_HEALTHY, Reason::EtcdDegraded)?;
    let etcd = cluster.status.etcd.as_ref();
    let members = etcd.iter().flat_map(|etcd| &etcd.members);
    let affected: Vec<&EtcdMember> = members.filter(|it| it.learner || !it.healthy).collect();
    let may_be_joining = !context.lasts(
        degraded.last_transition_time,
        context.thresholds.etcd_learner,
    );
    let is_expected = |member: &&EtcdMember| {
        member.machine.as_deref().is_some_and(|machine| {
            (member.learner && may_be_joining) || is_changing(context, cluster, machine)
        })
    };
    let is_explained = match affected[..] {
        // Without the members, the rollout itself is the only evidence.
        [] => condition(&cluster.status.conditions, "RollingOut")
            .is_some_and(|it| it.is_true() && it.has_reason(&[Reason::Updating])),
        _ => affected.iter().all(is_expected),
    };
    if is_explained && etcd.is_none_or(|etcd| etcd.alarms.is_empty()) {
        return None;
    }
    let machines = affected.iter().filter_map(|member| member.machine.as_ref());
    let suspects = suspects(context, cluster, machines);
    Some(Problem::new(
        Severity::Warning,
        "etcd is degraded",
        degraded,
        suspects,
    ))
}

fn failed<'a>(cluster: &'a Cluster, kind: &str, reason: Reason) -> Option<&'a Condition> {
    condition(&cluster.status.conditions, kind)
        .filter(|it| it.is_false() && it.has_reason(&[reason]))
}

fn is_changing(context: &Context<'_>, cluster: &Cluster, machine: &str) -> bool {
    let blockers = cluster.status.blockers.iter();
    let mut own = blockers.filter(|it| it.machine.as_deref() == Some(machine));
    is_changed(context, &cluster.metadata.namespace, machine)
        || own.any(|it| match BlockerClass::of(&it.reason) {
            BlockerClass::Restarting | BlockerClass::ChangingMembership => true,
            BlockerClass::Waiting | BlockerClass::Unhealthy => false,
        })
}

/// The Machines that may be the cause, and their configurations. A machine that is being changed is
/// left out: its own issue is a warning to wait, which would hide this one.
fn suspects<'a>(
    context: &Context<'_>,
    cluster: &Cluster,
    machines: impl Iterator<Item = &'a String>,
) -> Vec<ObjectRef> {
    let namespace = &cluster.metadata.namespace;
    let mut suspects = Vec::new();
    for machine in machines.filter(|machine| !is_changing(context, cluster, machine)) {
        let configurations = context.world.configurations.iter();
        let own = configurations.filter(|it| {
            it.metadata.namespace == *namespace && it.spec.machine_ref.name == *machine
        });
        suspects.extend(own.map(Configuration::reference));
        suspects.push(ObjectRef::new("Machine", namespace, machine));
    }
    suspects
}
