//! A Node that is short of something, or on which something else is wrong.

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "node-pressure",
    layer: Layer::Nodes,
    finds: "A Node reports memory, disk or PID pressure, an unavailable network, or a condition set \
         by a problem detector.",
    severity: "warning; critical for NetworkUnavailable and DiskPressure",
    fix: "free up the resource that the Node is short of, or drain the Node",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for node in &context.world.nodes {
        let wrong: Vec<_> = node
            .status
            .conditions
            .iter()
            .filter(|condition| condition.kind != "Ready" && condition.is_true())
            .filter(|condition| !is_good(&condition.kind))
            .collect();
        let Some(first) = wrong.first() else {
            continue;
        };
        let told: Vec<String> = wrong
            .iter()
            .map(|condition| format!("{}: {}", condition.kind, condition.words()))
            .collect();
        let is_critical = |kind: &str| matches!(kind, "NetworkUnavailable" | "DiskPressure");
        let message = told.join("; ");
        let issue = match wrong.iter().any(|condition| is_critical(&condition.kind)) {
            true => found.critical(node.reference(), message),
            false => found.warning(node.reference(), message),
        };
        issue.since(first.last_transition_time);
    }
}

/// Conditions of extensions that are good when they hold.
fn is_good(kind: &str) -> bool {
    ["Ready", "Healthy", "Available", "Complete", "Enabled"]
        .iter()
        .any(|end| kind.ends_with(end))
}
