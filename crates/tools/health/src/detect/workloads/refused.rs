//! Pods that may not even be made.

use crate::detect::{Context, Detector, Found};
use crate::facts::meta::condition;
use crate::facts::workload::Workload;
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "replicas-refused",
    layer: Layer::Workloads,
    finds: "A workload's Pods are rejected at creation because of Pod security, a quota, a missing \
         ServiceAccount or a webhook.",
    severity: "critical",
    fix: "change the Pod template, or the policy or webhook named in the message",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for workload in context.index.all_workloads() {
        if workload.serving() >= workload.wanted() {
            continue;
        }
        let failure =
            condition(&workload.status.conditions, "ReplicaFailure").filter(|one| one.is_true());
        let told = failure.map(|one| (one.words().to_owned(), one.last_transition_time));
        let Some((why, since)) = told.or_else(|| event(context, workload)) else {
            continue;
        };
        let issue = found.critical(
            workload.reference(),
            format!("its Pods cannot be created: {why}"),
        );
        issue.since(since);
        let namespace = &workload.metadata.namespace;
        if why.contains("violates PodSecurity") {
            issue.fix(format!(
                "reduce the Pods' privileges, or label namespace {namespace} with \
                 pod-security.kubernetes.io/enforce: privileged"
            ));
        } else if why.contains("error looking up service account") {
            issue.fix(format!(
                "create the ServiceAccount in namespace {namespace}, or fix serviceAccountName in the Pod template"
            ));
        } else if why.contains("exceeded quota") || why.contains("failed quota") {
            issue.fix(format!(
                "fit the Pods' requests and limits to the ResourceQuota of namespace {namespace}, \
                 or raise the quota"
            ));
        }
        let services = super::called(&why);
        issue.suspects(services);
    }
}

/// What was said when a Pod was made last, by the workload or its newest ReplicaSet.
fn event(context: &Context<'_>, workload: &Workload) -> Option<(String, Option<jiff::Timestamp>)> {
    let own = &workload.metadata;
    let events = context.world.events.iter().filter(|event| {
        let about = &event.involved_object;
        let is_own = about.kind == workload.kind && about.name == own.name;
        let is_replica_set = workload.kind == "Deployment"
            && about.kind == "ReplicaSet"
            && about
                .name
                .rsplit_once('-')
                .is_some_and(|(name, _)| name == own.name);
        event.reason == "FailedCreate"
            && about.namespace == own.namespace
            && (is_own || is_replica_set)
    });
    let event = events
        .filter(|event| context.is_recent(event.last_seen(), context.thresholds.recent_restart))
        .max_by_key(|event| event.last_seen())?;
    Some((event.message.clone(), event.last_seen()))
}
