//! Derives a cluster's Events from status changes.

mod actions;
mod outcome;

use std::collections::BTreeSet;

use nico_api::condition;
use nico_api::kubernetes_cluster::{
    BlockerStatus, Change, KubernetesClusterStatus, conditions as kind,
};
use nico_api::reason::{BlockerClass, BlockerReason, ClusterReason};
use nico_runtime::events::{Event, EventKind};

pub(crate) use actions::of_action;
pub(crate) use actions::of_eviction;
pub(crate) use outcome::Outcome;
pub(crate) use outcome::RolloutResult;
pub(crate) use outcome::rollout_result;

pub(crate) const NODE_READY: &str = "NodeReady";

/// Returns the Events for a status change. Each transition is reported once.
pub(crate) fn between(
    before: &KubernetesClusterStatus,
    after: &KubernetesClusterStatus,
) -> Vec<Event> {
    let mut events = vec![];
    for machine in ready_nodes(after).difference(&ready_nodes(before)) {
        events.push(normal(NODE_READY, format!("Machine {machine} is ready")));
    }
    let drifted = after.drifted_machines.iter();
    for machine in drifted.filter(|it| !before.drifted_machines.contains(it)) {
        let repair = match condition::is_true(&after.conditions, kind::PAUSED) {
            true => "it is not changed while the cluster is paused",
            false => "the rollout repairs it when it is its turn",
        };
        let note = format!("Machine {machine} has drifted from the applied system; {repair}");
        events.push(warning("MachineDrifted", note));
    }
    events.extend(new_blockers(before, after));
    let became = |kind: &str, status: &str| {
        let found = condition::find(&after.conditions, kind)?;
        let is_new = condition::find(&before.conditions, kind)
            .is_none_or(|before| before.status != found.status);
        (is_new && found.status == status).then_some(found)
    };
    if let Some(rolling) = became(kind::ROLLING_OUT, "True") {
        events.push(normal("RolloutStarted", rolling.message.clone()));
    }
    if let Some(rolling) = became(kind::ROLLING_OUT, "False") {
        match ClusterReason::parse(&rolling.reason) {
            Some(ClusterReason::Finished) => {
                events.push(normal("RolloutFinished", rolling.message.clone()));
            }
            Some(ClusterReason::NodeFailed) => {
                events.push(warning("NodeFailed", rolling.message.clone()));
            }
            _ => {}
        }
    }
    for reason in [
        ClusterReason::DrainBlocked,
        ClusterReason::GateClosed,
        ClusterReason::SettingNotApproved,
    ]
    .map(ClusterReason::as_str)
    {
        let is_blocked = |status: &KubernetesClusterStatus| {
            condition::find(&status.conditions, kind::ROLLING_OUT)
                .filter(|rolling| rolling.reason == reason)
                .map(|rolling| rolling.message.clone())
        };
        if let (None, Some(message)) = (is_blocked(before), is_blocked(after)) {
            events.push(warning(reason, message));
        }
    }
    let lost_quorum = |status: &KubernetesClusterStatus| {
        condition::find(&status.conditions, kind::ETCD_HEALTHY)
            .filter(|etcd| etcd.reason == ClusterReason::EtcdQuorumLost.as_str())
            .map(|etcd| etcd.message.clone())
    };
    if let (None, Some(message)) = (lost_quorum(before), lost_quorum(after)) {
        events.push(warning("EtcdQuorumLost", message));
    }
    let kubeconfig_warning = |status: &KubernetesClusterStatus| {
        let found = condition::find(&status.conditions, kind::KUBECONFIG_AVAILABLE)?;
        [
            ClusterReason::KubeconfigEnding,
            ClusterReason::KubeconfigRefused,
        ]
        .into_iter()
        .map(ClusterReason::as_str)
        .find(|reason| found.reason == *reason)
        .map(|reason| (reason, found.message.clone()))
    };
    if let Some((reason, message)) = kubeconfig_warning(after)
        && kubeconfig_warning(before).is_none_or(|(earlier, _)| earlier != reason)
    {
        events.push(warning(reason, message));
    }
    let exposure =
        |status| condition::find(status, kind::SECRETS_PROTECTED).filter(|it| it.status == "False");
    if let Some(exposed) = exposure(&after.conditions) {
        match exposure(&before.conditions) {
            None => events.push(warning("SecretsExposed", exposed.message.clone())),
            Some(earlier)
                if earlier.reason != exposed.reason
                    && earlier.reason == ClusterReason::MigrationPending.as_str() =>
            {
                events.push(warning("SecretsNeedRotation", exposed.message.clone()));
            }
            Some(_) => {}
        }
    }
    if let Some(expiring) = became(kind::CERTIFICATES_VALID, "False") {
        events.push(warning("CertificatesExpiring", expiring.message.clone()));
    }
    events.extend(end_of_restart(before, after));
    if let Some(ready) = became(kind::CONTROL_PLANE_READY, "True") {
        events.push(normal("ControlPlaneReady", ready.message.clone()));
    }
    if let Some(ready) = became(kind::READY, "True") {
        events.push(normal("ClusterReady", ready.message.clone()));
    }
    events
}

fn end_of_restart(
    before: &KubernetesClusterStatus,
    after: &KubernetesClusterStatus,
) -> Option<Event> {
    let (before, after) = (before.restart.as_ref()?, after.restart.as_ref()?);
    match &after.failure {
        Some(failure) => (before.failure.is_none()).then(|| {
            warning(
                "RestartFailed",
                format!("{}: {}", failure.machine, failure.message),
            )
        }),
        None => (after.pending.is_empty() && !before.pending.is_empty()).then(|| {
            normal(
                "RestartFinished",
                format!("{} nodes were restarted", after.total),
            )
        }),
    }
}

/// Returns a Warning for each new blocker that is caused by an unhealthy cluster. Other blockers
/// are a normal part of a rollout, and `DrainBlocked` has its own Event.
fn new_blockers(before: &KubernetesClusterStatus, after: &KubernetesClusterStatus) -> Vec<Event> {
    let is_new = |new: &&BlockerStatus| {
        let mut old = before.blockers.iter();
        !old.any(|old| {
            (&old.machine, old.change, &old.reason) == (&new.machine, new.change, &new.reason)
        })
    };
    let blockers = after.blockers.iter().filter(is_new);
    blockers
        .filter(|it| it.change != Change::Join || it.reason == BlockerReason::JoinFailed.as_str())
        .filter_map(|blocker| {
            let reason = BlockerReason::parse(&blocker.reason)
                .filter(|it| it.class() == BlockerClass::Unhealthy)?;
            Some(warning(reason.as_str(), blocker.message.clone()))
        })
        .collect()
}

/// Returns the machines whose Node is known to be Ready. The set is empty until the workload cluster
/// can be queried, because until then the status counts a machine as ready based only on its
/// NixosConfiguration.
fn ready_nodes(status: &KubernetesClusterStatus) -> BTreeSet<String> {
    let nodes = condition::find(&status.conditions, kind::NODES_HEALTHY);
    match nodes.and_then(|nodes| ClusterReason::parse(&nodes.reason)) {
        Some(ClusterReason::WaitingForControlPlane) => BTreeSet::new(),
        _ => ready_machines(status),
    }
}

fn ready_machines(status: &KubernetesClusterStatus) -> BTreeSet<String> {
    [&status.control_plane, &status.data_plane]
        .into_iter()
        .flatten()
        .flat_map(|plane| plane.ready_machines.iter().cloned())
        .collect()
}

fn normal(reason: &'static str, note: String) -> Event {
    Event {
        kind: EventKind::Normal,
        reason,
        action: "Reconcile",
        note,
    }
}

pub(crate) fn warning(reason: &'static str, note: String) -> Event {
    Event {
        kind: EventKind::Warning,
        ..normal(reason, note)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{World, at};
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
    use nico_api::condition::ConditionStatus;
    use nico_api::kubernetes_cluster::RolloutStatus;
    use nico_api::node_change::NodeChange;
    use nico_cluster_plan::action::Action;

    fn status(target: &str, rolling_out: ConditionStatus, reason: &str) -> KubernetesClusterStatus {
        let mut status = KubernetesClusterStatus {
            rollout: Some(RolloutStatus {
                target_commit: target.to_owned(),
                started_at: Some(Time(at(100))),
                ..RolloutStatus::default()
            }),
            ..KubernetesClusterStatus::default()
        };
        let kind = kind::ROLLING_OUT;
        condition::set(
            &mut status.conditions,
            kind,
            rolling_out,
            reason,
            "",
            None,
            at(100),
        );
        status
    }

    #[test]
    fn each_rollout_has_exactly_one_outcome() {
        let updating = status("a", ConditionStatus::True, "Updating");
        let failed = status("a", ConditionStatus::False, "NodeFailed");
        let finished = status("a", ConditionStatus::False, "Finished");
        for (before, after, expected) in [
            (&updating, &finished, Some(Outcome::Finished)),
            (&updating, &failed, Some(Outcome::Failed)),
            (
                &updating,
                &status("a", ConditionStatus::False, "VersionChangeRefused"),
                Some(Outcome::Refused),
            ),
            (
                &updating,
                &status("b", ConditionStatus::True, "Staging"),
                Some(Outcome::Superseded),
            ),
            (
                &updating,
                &status("a", ConditionStatus::True, "DrainBlocked"),
                None,
            ),
            (
                &updating,
                &status("a", ConditionStatus::False, "Paused"),
                None,
            ),
            (
                &failed,
                &status("b", ConditionStatus::True, "Staging"),
                None,
            ),
            (&failed, &finished, None),
            (&finished, &finished, None),
        ] {
            let result = rollout_result(before, after, at(160));
            assert_eq!(
                result.as_ref().map(|result| result.outcome),
                expected,
                "{after:?}"
            );
            let duration = result.and_then(|result| result.finished_after);
            let is_finished = expected == Some(Outcome::Finished);
            assert_eq!(duration, is_finished.then_some(60.0));
        }
    }

    #[test]
    fn a_blocker_produces_one_event_and_only_if_the_cluster_is_unhealthy() {
        let with = |reason: &str, message: &str| KubernetesClusterStatus {
            blockers: vec![BlockerStatus {
                reason: reason.to_owned(),
                message: message.to_owned(),
                ..BlockerStatus::default()
            }],
            ..KubernetesClusterStatus::default()
        };
        let reasons =
            |before, after| Vec::from_iter(between(before, after).iter().map(|it| it.reason));
        let (checking, at_risk) = (with("HealthCheck", ""), with("EtcdQuorumAtRisk", "2 of 3"));
        let reworded = with("EtcdQuorumAtRisk", "3 of 5");
        assert_eq!(reasons(&checking, &at_risk), ["EtcdQuorumAtRisk"]);
        assert_eq!(reasons(&at_risk, &reworded), [""; 0]);
        assert_eq!(reasons(&at_risk, &checking), [""; 0]);
    }

    #[test]
    fn a_rolled_back_machine_is_not_reported_as_updated() {
        let reason = |failure| {
            let mut configuration = Box::<nico_api::NixosConfiguration>::default();
            let annotations = NodeChange {
                failure,
                ..NodeChange::default()
            };
            annotations.write_to(&mut *configuration);
            of_action(&Action::CompleteUpdate(configuration))
                .unwrap()
                .reason
        };
        assert_eq!(reason(None), "NodeUpdated");
        assert_eq!(
            reason(Some(nico_api::node_change::Failure::default())),
            "NodeRecovered"
        );
    }

    #[test]
    fn each_transition_is_reported_once_and_unobserved_nodes_are_not_ready() {
        let mut world = World::of_one_control_plane();
        let mut reasons_seen = vec![];
        for _ in 0..6 {
            let before = world.observed.cluster.status.clone().unwrap_or_default();
            let plan = world.step();
            reasons_seen.extend(
                between(&before, &plan.status)
                    .iter()
                    .map(|event| event.reason),
            );
            world.apply_all();
        }
        assert_eq!(reasons_seen, ["ControlPlaneReady"]);
    }
}
