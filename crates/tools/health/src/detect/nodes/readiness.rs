//! A Node whose kubelet says that it is not ready, or says nothing.

use crate::detect::{Context, Detector, Found};
use crate::facts::meta::condition;
use crate::facts::nico::Configuration;
use crate::facts::node::Node;
use crate::facts::talos;
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "node-not-ready",
    layer: Layer::Nodes,
    finds: "A Node is not Ready, or its kubelet has stopped reporting.",
    severity: "critical; warning while NICO is updating the machine",
    fix: "check that the machine is powered on, its network is up and its kubelet is running",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for node in &context.world.nodes {
        let ready = condition(&node.status.conditions, "Ready");
        if ready.is_some_and(crate::facts::meta::Condition::is_true) {
            continue;
        }
        let since = ready.and_then(|ready| ready.last_transition_time);
        let what = match ready.map(|ready| ready.status.as_str()) {
            Some("Unknown") => "its kubelet has stopped reporting",
            Some(_) => "is not Ready",
            None => "has never reported Ready",
        };
        let is_changed = is_in_hand(context, node);
        let in_hand = match is_changed {
            true => "; NICO is updating this machine",
            false => "",
        };
        let message = match ready.map_or("", |ready| ready.words()) {
            "" => format!("{what}{in_hand}"),
            why => format!("{what}{in_hand}: {why}"),
        };
        let issue = match is_changed {
            true => found.warning(node.reference(), message),
            false => found.critical(node.reference(), message),
        };
        issue
            .since(since)
            .suspects([talos::Machine::named(&node.metadata.name)])
            .suspects(machines(context, &node.metadata.name));
        if is_changed {
            issue.fix("wait for the rollout; `nico status` shows its progress");
        }
    }
}

/// Whether a rollout has the machine of a Node in hand.
fn is_in_hand(context: &Context<'_>, node: &Node) -> bool {
    let is_drained =
        nico_api::node_change::Drain::in_annotations(&node.metadata.annotations).is_some();
    let configurations = context.world.configurations.iter();
    let mut own = configurations.filter(|one| one.spec.machine_ref.name == node.metadata.name);
    is_drained || own.any(Configuration::is_changing_its_machine)
}

/// The Machine that a Node runs on and what it runs: NICO names Nodes after their Machines.
fn machines(context: &Context<'_>, node: &str) -> Vec<ObjectRef> {
    let machines = context
        .world
        .machines
        .iter()
        .filter(|one| one.metadata.name == node);
    let configurations = context.world.configurations.iter();
    let configurations = configurations.filter(|one| one.spec.machine_ref.name == node);
    let machines = machines.map(crate::facts::meta::Object::reference);
    machines
        .chain(configurations.map(crate::facts::meta::Object::reference))
        .collect()
}
