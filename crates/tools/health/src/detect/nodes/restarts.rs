//! Nodes that became Ready at the same time, though they are old.

use crate::detect::{Context, Detector, Found, words};
use crate::facts::meta::condition;
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "nodes-restarted-together",
    layer: Layer::Nodes,
    finds: "Two or more existing Nodes recently became Ready within minutes of each other.",
    severity: "warning",
    fix: "look for a common cause: power, a switch, a hypervisor, or a simultaneous upgrade",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    let window = context.thresholds.restarted_together;
    let mut back: Vec<_> = context
        .world
        .nodes
        .iter()
        .filter_map(|node| {
            let ready =
                condition(&node.status.conditions, "Ready").filter(|ready| ready.is_true())?;
            let since = ready
                .last_transition_time
                .filter(|since| context.is_recent(Some(*since), window))?;
            let made = node.metadata.creation_timestamp?;
            // A Node that is new has not restarted.
            (since.duration_since(made) > window.0).then_some((since, &node.metadata.name))
        })
        .collect();
    back.sort();
    let (Some((first, name)), true) = (back.first(), back.len() >= 2) else {
        return;
    };
    let names: Vec<&str> = back.iter().map(|(_, name)| name.as_str()).collect();
    let message = format!(
        "{} became Ready within {}: {}",
        back.len(),
        words(window.0),
        names.join(", ")
    );
    found
        .warning(ObjectRef::new("Node", "", *name), message)
        .since(Some(*first));
}
