//! A cluster that is down, is not Ready, or whose rollout stands still.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use jiff::Timestamp;
use nico_api::explanation::{Explanation, Level, Notice};
use nico_api::labels;
use nico_api::reason::ClusterReason as Reason;

use super::control_plane;
use crate::detect::{Context, Detector, Found};
use crate::facts::meta::{Condition, Metadata, condition, gist};
use crate::facts::nico::{Cluster, Configuration, Machine};
use crate::issue::{Layer, ObjectRef, Severity};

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

/// One problem of a cluster. A cluster has one issue, which names all of its problems.
pub(super) struct Problem {
    severity: Severity,
    reason: String,
    message: String,
    fix: Option<String>,
    since: Option<Timestamp>,
    suspects: Vec<ObjectRef>,
}

impl Problem {
    pub(super) fn new(
        severity: Severity,
        summary: &str,
        condition: &Condition,
        suspects: Vec<ObjectRef>,
    ) -> Self {
        let (reason, details) = (condition.reason.clone(), gist(condition.words()));
        Self {
            message: format!("{summary} ({reason}): {details}"),
            fix: None,
            since: condition.last_transition_time,
            severity,
            reason,
            suspects,
        }
    }

    fn of_notice(context: &Context<'_>, explanation: &Explanation, notice: &Notice) -> Self {
        let since = notice.since.as_ref().map(|it| it.0);
        let is_brief = notice.reason == Reason::ClusterUnreachable.as_str()
            && !context.lasts(since, control_plane::OUTAGE);
        let machine = |name| ObjectRef::new("Machine", &explanation.namespace, name);
        Self {
            severity: match notice.level == Level::Error && !is_brief {
                true => Severity::Critical,
                false => Severity::Warning,
            },
            reason: notice.reason.clone(),
            message: describe(explanation, notice),
            fix: Some(notice.next_step.clone()),
            suspects: notice.machines.iter().map(machine).collect(),
            since,
        }
    }
}

/// Returns the text of an issue about a notice. That of the first one also says whether the cluster serves.
pub(super) fn describe(explanation: &Explanation, notice: &Notice) -> String {
    let location = notice.location.as_ref().map(|it| format!(" (at {it})"));
    let headline = format!("{}{}", notice.headline(), location.unwrap_or_default());
    // A host that is down has an issue of its own.
    let mut notices = explanation.notices.iter();
    match notices.find(|it| it.reason != Reason::NodesNotReady.as_str()) == Some(notice) {
        true => format!(
            "{}. {}",
            headline.trim_end_matches('.'),
            explanation.service
        ),
        false => headline,
    }
}

/// Whether a notice is part of the cluster's issue. Git syncs, Nodes and machines have detectors of their own.
pub(super) fn is_reported(notice: &Notice) -> bool {
    let waits = [
        Reason::DrainBlocked,
        Reason::ClusterNotHealthy,
        Reason::GateClosed,
        Reason::RemovalNotApproved,
        Reason::SettingNotApproved,
        Reason::TaintNotApproved,
        Reason::InvalidSpec,
        Reason::CertificatesExpiring,
    ];
    let is_wait =
        waits.iter().any(|it| notice.reason == it.as_str()) || notice.reason.starts_with("Restart");
    notice.sync.is_none()
        && (notice.level == Level::Error || notice.level == Level::Warning && is_wait)
}

fn detect(context: &Context<'_>, found: &mut Found) {
    let world = context.world;
    let explained = world.server.clusters.iter().flat_map(|explanation| {
        let notices = explanation.notices.iter().filter(|it| is_reported(it));
        notices.map(|it| {
            (
                super::reference(explanation),
                Problem::of_notice(context, explanation, it),
            )
        })
    });
    let mut all = Vec::from_iter(explained);
    for cluster in &world.clusters {
        let problems = [
            (control_plane::unreachable(context, cluster), false),
            (control_plane::api_servers(context, cluster), false),
            (not_ready(context, cluster), true),
            (control_plane::degraded_etcd(context, cluster), false),
        ];
        for (problem, is_summary) in problems {
            let Some(problem) = problem else { continue };
            // `Ready` repeats the reason of another condition.
            let object = cluster.reference();
            let is_known = |(other, known): &(ObjectRef, Problem)| {
                *other == object
                    && (known.reason == problem.reason || known.fix.is_some() && is_summary)
            };
            if !all.iter().any(is_known) {
                all.push((object, problem));
            }
        }
    }
    all.sort_by_key(|(_, problem)| Reverse(problem.severity));
    for object in BTreeSet::from_iter(all.iter().map(|(object, _)| object)) {
        let problems = Vec::from_iter(all.iter().filter(|it| it.0 == *object).map(|it| &it.1));
        let message = Vec::from_iter(problems.iter().map(|it| it.message.as_str())).join("; ");
        let worst = problems[0];
        let issue = found.add(worst.severity, object.clone(), message);
        issue.since(worst.since).suspects(worst.suspects.clone());
        if let Some(fix) = &worst.fix {
            issue.fix(fix);
        }
    }
}

/// A cluster that does not become Ready although no rollout runs. Any of its machines may be the cause.
fn not_ready(context: &Context<'_>, cluster: &Cluster) -> Option<Problem> {
    let (metadata, conditions) = (&cluster.metadata, &cluster.status.conditions);
    let is_rolling = condition(conditions, "RollingOut").is_some_and(Condition::is_true);
    let ready = condition(conditions, "Ready").filter(|ready| {
        !ready.is_true() && context.lasts(ready.last_transition_time, context.thresholds.starting)
    })?;
    let is_own = |other: &Metadata| {
        other.namespace == metadata.namespace
            && other.label(labels::CLUSTER) == Some(metadata.name.as_str())
    };
    let configurations = context
        .world
        .configurations
        .iter()
        .filter(|it| is_own(&it.metadata));
    let machines = context
        .world
        .machines
        .iter()
        .filter(|it| is_own(&it.metadata));
    let suspects = configurations
        .map(Configuration::reference)
        .chain(machines.map(Machine::reference));
    (cluster.is_observed() && !is_rolling && !cluster.is_paused()).then(|| {
        Problem::new(
            Severity::Critical,
            "is not Ready",
            ready,
            suspects.collect(),
        )
    })
}
