//! A Pod that wants further networks and did not get them.

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "network-not-attached",
    layer: Layer::Network,
    finds: "A Pod requests Multus networks that its status does not list.",
    severity: "critical",
    fix: "once the network agent is ready on the Node, delete the Pod so that it is recreated",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    const WANTED: &str = "k8s.v1.cni.cncf.io/networks";
    const GIVEN: &str = "k8s.v1.cni.cncf.io/network-status";
    for pod in context
        .world
        .pods
        .iter()
        .filter(|pod| pod.status.phase == "Running")
    {
        let Some(wanted) = pod.metadata.annotation(WANTED) else {
            continue;
        };
        if !context.lasts(pod.status.start_time, context.thresholds.not_ready) {
            continue;
        }
        let given = names(pod.metadata.annotation(GIVEN).unwrap_or_default());
        let missing: Vec<String> = names(wanted)
            .into_iter()
            .filter(|name| !given.contains(name))
            .collect();
        if !missing.is_empty() {
            let message = format!("is running without the network {}", missing.join(", "));
            found
                .critical(pod.reference(), message)
                .since(pod.status.start_time);
        }
    }
}

/// The names in a list such as `a, b/c@net1`, or in the longer form in JSON. A namespace before a
/// name is left out: what is wanted need not say it.
fn names(networks: &str) -> Vec<String> {
    let bare = |network: &str| {
        let network = network.trim().split('@').next().unwrap_or_default();
        network.rsplit('/').next().unwrap_or_default().to_owned()
    };
    if let Ok(serde_json::Value::Array(networks)) = serde_json::from_str(networks) {
        let names = networks
            .iter()
            .filter_map(|network| network["name"].as_str());
        return names.map(bare).collect();
    }
    let names = networks.split(',').map(bare);
    names.filter(|name| !name.is_empty()).collect()
}
