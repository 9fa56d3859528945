//! A volume that can be on one Node only, and is on another.

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "volume-in-use-elsewhere",
    layer: Layer::Storage,
    finds: "A Pod is waiting for a volume that is attached to another Node (Multi-Attach).",
    severity: "critical",
    fix: "set the workload's strategy to Recreate; if the other Node is dead, remove it from the \
         cluster",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for pod in context
        .world
        .pods
        .iter()
        .filter(|pod| !pod.is_over() && !pod.is_ready())
    {
        let reference = pod.reference();
        let events = context.index.events(&reference);
        let event = events.iter().find(|event| {
            event.reason == "FailedAttachVolume" && event.message.contains("Multi-Attach")
        });
        let Some(event) = event else { continue };
        let message = format!("cannot start: {}", event.message);
        let claims = pod.claims().flat_map(|claim| {
            context.world.pods.iter().filter(move |other| {
                other.metadata.name != pod.metadata.name
                    && other.metadata.namespace == pod.metadata.namespace
                    && other.claims().any(|name| name == claim)
            })
        });
        let nodes: Vec<_> = claims
            .map(|other| crate::issue::ObjectRef::new("Node", "", &other.spec.node_name))
            .collect();
        found
            .critical(reference, message)
            .since(pod.not_ready_since())
            .suspects(nodes);
    }
}
