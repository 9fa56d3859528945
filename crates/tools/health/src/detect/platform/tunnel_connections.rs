//! A tunnel whose Pods are ready and carry nothing. Seen only when their logs were read.

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "tunnel-without-connection",
    layer: Layer::Platform,
    finds: "With `--deep`: the Pods of a tunnel (cloudflared) are ready, but their logs show that \
         all connections are down.",
    severity: "critical",
    fix: "check that outbound UDP port 7844 is open (otherwise use the http2 protocol) and that \
         the tunnel token is still valid",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    let workloads = context.index.all_workloads();
    for workload in workloads.filter(|workload| workload.is_tunnel()) {
        let reference = workload.reference();
        let pods = context.index.pods_of(&reference).iter();
        let known: Vec<bool> = pods
            .filter_map(|pod| context.world.deep.tunnels.get(&pod.reference()).copied())
            .map(|has_connection| has_connection.unwrap_or(true))
            .collect();
        if !known.is_empty() && known.iter().all(|has_connection| !has_connection) {
            let message = "its Pods are ready, but none is connected: inbound traffic is down";
            found.critical(reference, message);
        }
    }
}
