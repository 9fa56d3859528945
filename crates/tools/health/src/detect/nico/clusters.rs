//! A cluster that is not what it should be, or whose rollout stands still.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::control_plane;
use crate::detect::{Context, Detector, Found};
use crate::facts::meta::{Condition, condition, gist};
use crate::facts::nico::Cluster;
use crate::issue::{Layer, ObjectRef, Severity};
use nico_api::reason::ClusterReason as Reason;

pub(super) static DETECTOR: Detector = Detector {
    id: "cluster-not-ready",
    layer: Layer::Nico,
    finds: "A KubernetesCluster's API is unreachable, one of its API servers or etcd members is \
         unhealthy, it has not been Ready for a long time, or its rollout is stopped or waiting. \
         A running or paused rollout is not an issue by itself.",
    severity: "critical if the API is down, the rollout has stopped or the cluster is not Ready; \
         otherwise warning",
    fix: "run `nico status` to see the machines and `nico plan` to see the next steps",
    detect,
};

/// A rollout goes no further.
const STOPPED: &[Reason] = &[Reason::NodeFailed, Reason::VersionChangeRefused];

/// A rollout goes on by itself once something else has changed.
const WAITING: &[Reason] = &[Reason::DrainBlocked, Reason::ClusterNotHealthy];

/// One problem of a cluster. A cluster has one issue, which names all of its problems.
pub(super) struct Problem<'a> {
    pub(super) severity: Severity,
    pub(super) summary: &'static str,
    pub(super) condition: &'a Condition,
    pub(super) suspects: Vec<ObjectRef>,
}

fn detect(context: &Context<'_>, found: &mut Found) {
    for cluster in &context.world.clusters {
        let problems = [
            control_plane::unreachable(context, cluster),
            control_plane::api_servers(context, cluster),
            progress(context, cluster),
            control_plane::degraded_etcd(context, cluster),
        ];
        let mut problems: Vec<Problem<'_>> = problems.into_iter().flatten().collect();
        problems.sort_by_key(|problem| Reverse(problem.severity));
        // `Ready` repeats the reason of another condition.
        let mut reasons = BTreeSet::new();
        problems.retain(|problem| reasons.insert(problem.condition.reason.clone()));
        let Some(worst) = problems.first() else {
            continue;
        };
        let sentences = problems.iter().map(|problem| {
            let (reason, details) = (&problem.condition.reason, gist(problem.condition.words()));
            format!("{} ({reason}): {details}", problem.summary)
        });
        let message = sentences.collect::<Vec<_>>().join("; ");
        found
            .add(worst.severity, cluster.reference(), message)
            .since(worst.condition.last_transition_time)
            .suspects(worst.suspects.iter().cloned());
    }
}

/// A rollout that has stopped or is waiting, or a cluster that does not become Ready without one.
fn progress<'a>(context: &Context<'_>, cluster: &'a Cluster) -> Option<Problem<'a>> {
    if !cluster.is_observed() {
        return None;
    }
    let conditions = &cluster.status.conditions;
    let rolling = condition(conditions, "RollingOut");
    let ready = condition(conditions, "Ready").filter(|ready| {
        !ready.is_true() && context.lasts(ready.last_transition_time, context.thresholds.starting)
    });
    let stop = rolling.filter(|one| one.has_reason(STOPPED));
    let wait = rolling.filter(|one| one.has_reason(WAITING));
    let is_rolling = rolling.is_some_and(Condition::is_true);
    let (severity, condition, summary) = match (stop, wait, ready) {
        (Some(stop), _, _) => (Severity::Critical, stop, "the rollout has stopped"),
        (_, Some(wait), _) => (Severity::Warning, wait, "the rollout is waiting"),
        (_, _, Some(ready)) if !is_rolling && !cluster.is_paused() => {
            (Severity::Critical, ready, "is not Ready")
        }
        _ => return None,
    };
    Some(Problem {
        severity,
        summary,
        condition,
        suspects: suspects(context, cluster, condition),
    })
}

/// Machines of the cluster, and their configurations, that may be the cause: those on which the rollout failed;
/// else those that the message names; else, unless a rollout stopped, all of them. An older operator has the
/// failed machine in the message alone, as the first name.
fn suspects(context: &Context<'_>, cluster: &Cluster, why: &Condition) -> Vec<ObjectRef> {
    let metadata = &cluster.metadata;
    let is_own = |namespace: &str, label: Option<&str>| {
        namespace == metadata.namespace && label == Some(metadata.name.as_str())
    };
    let machines = context.world.machines.iter().filter(|one| {
        let label = one.metadata.label(nico_api::labels::CLUSTER);
        is_own(&one.metadata.namespace, label)
    });
    let configurations = context.world.configurations.iter().filter(|one| {
        let label = one.metadata.label(nico_api::labels::CLUSTER);
        is_own(&one.metadata.namespace, label)
    });
    let with_machine: Vec<(&str, ObjectRef)> = configurations
        .map(|one| (one.spec.machine_ref.name.as_str(), one.reference()))
        .chain(machines.map(|one| (one.metadata.name.as_str(), one.reference())))
        .collect();
    let own: BTreeSet<&str> = with_machine.iter().map(|(machine, _)| *machine).collect();
    let is_stopped = why.has_reason(STOPPED);
    let rollout = cluster.status.rollout.as_ref();
    let failed = rollout.map_or(&[][..], |rollout| &rollout.failed);
    let named: BTreeSet<&str> = match failed {
        failed @ [_, ..] if is_stopped => failed.iter().map(String::as_str).collect(),
        _ => {
            let counted = if is_stopped { 1 } else { usize::MAX };
            let named = names(why.words()).filter(|name| own.contains(name));
            named.take(counted).collect()
        }
    };
    let is_suspect = |machine: &str| match named.is_empty() {
        true => !is_stopped,
        false => named.contains(machine),
    };
    with_machine
        .into_iter()
        .filter(|(machine, _)| is_suspect(machine))
        .map(|(_, object)| object)
        .collect()
}

/// Words that can be names of machines.
fn names(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_ascii_alphanumeric() && !matches!(letter, '-' | '.'))
        .map(|word| word.trim_matches('.'))
}
