//! A Pod that no Node takes.

use jiff::{SignedDuration, Timestamp};

use crate::detect::{Context, Detector, Found};
use crate::facts::meta::condition;
use crate::facts::node::Node;
use crate::facts::scheduling::could_run_on;
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "pod-unschedulable",
    layer: Layer::Workloads,
    finds: "A Pod is Pending because it cannot be scheduled on any Node.",
    severity: "critical",
    fix: "check the scheduler's message: resources, taints, affinity, volumes",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for pod in super::alive(context.world) {
        let scheduled = condition(&pod.status.conditions, "PodScheduled");
        let Some(refused) = scheduled.filter(|one| one.is_false() && pod.status.phase == "Pending")
        else {
            continue;
        };
        if !context.lasts(refused.last_transition_time, context.thresholds.pending) {
            continue;
        }
        let mut suspects: Vec<ObjectRef> = pod
            .claims()
            .map(|claim| ObjectRef::new("PersistentVolumeClaim", &pod.metadata.namespace, claim))
            .collect();
        let said = refused.words();
        if said.contains("unschedulable") || said.contains("untolerated taint") {
            let nodes = context.world.nodes.iter();
            let nodes = nodes.filter(|node| {
                could_run_on(pod, node) && !failed_after(node, refused.last_transition_time)
            });
            suspects.extend(nodes.map(Node::reference));
        }
        let message = format!("cannot be scheduled: {said}");
        found
            .critical(pod.reference(), message)
            .since(refused.last_transition_time)
            .suspects(suspects);
    }
}

/// Whether the Node still accepted Pods when the scheduler first refused this one.
fn failed_after(node: &Node, refused: Option<Timestamp>) -> bool {
    // The two times come from different clocks, and a Node's changes once more when it falls silent.
    const TOLERANCE: SignedDuration = SignedDuration::from_mins(1);
    let ready = condition(&node.status.conditions, "Ready").filter(|ready| !ready.is_true());
    let times = ready
        .and_then(|ready| ready.last_transition_time)
        .zip(refused);
    !node.spec.unschedulable
        && times.is_some_and(|(failed, refused)| failed.duration_since(refused) > TOLERANCE)
}
