//! A Secret or ConfigMap that is not there.

use crate::detect::{Context, Detector, Found};
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "pod-config-missing",
    layer: Layer::Workloads,
    finds: "A Pod cannot start because a Secret, a ConfigMap or one of their keys is missing.",
    severity: "critical",
    fix: "create the missing Secret or ConfigMap",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for pod in super::alive(context.world) {
        let since = pod.not_ready_since();
        if pod.is_ready() || !context.lasts(since, context.thresholds.pending) {
            continue;
        }
        let waiting = pod.waiting(&["CreateContainerConfigError"]).next();
        let told = waiting.map(|(_, waiting)| waiting.message.clone());
        let events = context.index.events(&pod.reference());
        let mount = events
            .iter()
            .find(|event| event.reason == "FailedMount" && event.message.contains("not found"));
        let Some(why) = told.or_else(|| mount.map(|event| event.message.clone())) else {
            continue;
        };
        let secrets: Vec<ObjectRef> = context
            .world
            .external_secrets
            .iter()
            .filter(|secret| secret.metadata.namespace == pod.metadata.namespace)
            .filter(|secret| why.contains(&format!("\"{}\"", secret.secret())))
            .map(crate::facts::meta::Object::reference)
            .collect();
        let message = format!("cannot start: {why}");
        found
            .critical(pod.reference(), message)
            .since(since)
            .suspects(secrets);
    }
}
