//! A tunnel into the cluster that does not run.

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "tunnel-down",
    layer: Layer::Platform,
    finds: "No Pod of a tunnel (cloudflared) is ready.",
    severity: "critical",
    fix: "check its log, its token, and that outbound UDP port 7844 is open (otherwise use the \
         http2 protocol)",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for workload in context.index.all_workloads() {
        let is_off = workload.wanted() == 0 || workload.serving() > 0;
        if !workload.is_tunnel() || is_off || !workload.is_observed() {
            continue;
        }
        let reference = workload.reference();
        let pods = context.index.pods_of(&reference);
        let since = pods.iter().filter_map(|pod| pod.not_ready_since()).min();
        if context.lasts(since, context.thresholds.crash_loop) {
            let pods: Vec<_> = pods.iter().map(|pod| pod.reference()).collect();
            found
                .critical(reference, "no tunnel Pod is ready: inbound traffic is down")
                .since(since)
                .suspects(pods);
        }
    }
}
