//! A Pod that is on a Node and does not start.

use crate::detect::{Context, Detector, Found};
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "pod-not-starting",
    layer: Layer::Workloads,
    finds: "A Pod is scheduled but does not start, because of its network, volumes or init \
         containers.",
    severity: "critical",
    fix: "check the Pod's Events and the kubelet on its Node",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for pod in super::alive(context.world) {
        let since = pod.status.start_time.or(pod.metadata.creation_timestamp);
        let is_placed = !pod.spec.node_name.is_empty();
        if pod.status.phase != "Pending"
            || !is_placed
            || !context.lasts(since, context.thresholds.starting)
        {
            continue;
        }
        let reference = pod.reference();
        let events = context.index.events(&reference);
        let why = match (
            events.first(),
            pod.containers().find_map(|one| one.state.waiting.as_ref()),
        ) {
            (Some(event), _) => event.message.clone(),
            (None, Some(waiting)) => format!("{} {}", waiting.reason, waiting.message),
            (None, None) => "its init containers do not finish".to_owned(),
        };
        let mut suspects = vec![ObjectRef::new("Node", "", &pod.spec.node_name)];
        let agents = context
            .world
            .daemon_sets
            .iter()
            .filter(|_| why.contains("network") || why.contains("cni"));
        suspects.extend(agents.map(crate::facts::meta::Object::reference));
        let namespace = &pod.metadata.namespace;
        suspects.extend(
            pod.claims()
                .map(|claim| ObjectRef::new("PersistentVolumeClaim", namespace, claim)),
        );
        let message = format!("cannot start: {}", why.trim());
        found
            .critical(reference, message)
            .since(since)
            .suspects(suspects);
    }
}
