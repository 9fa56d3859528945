//! The cluster has too few servers for names.

use crate::detect::{Context, Detector, Found};
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "dns-degraded",
    layer: Layer::Network,
    finds: "Only one cluster DNS Pod is ready, or none.",
    severity: "warning if one of several is ready, critical if none is",
    fix: "check the Pods with the label k8s-app=kube-dns in kube-system",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    let pods: Vec<_> = context
        .world
        .pods
        .iter()
        .filter(|pod| pod.metadata.namespace == "kube-system" && !pod.is_over())
        .filter(|pod| pod.metadata.label("k8s-app") == Some("kube-dns"))
        .collect();
    let mut services = context.world.services.iter();
    let has_service = services.any(|service| {
        service.metadata.namespace == "kube-system" && service.metadata.name == "kube-dns"
    });
    let ready = pods.iter().filter(|pod| pod.is_ready()).count();
    let is_missing = pods.is_empty() && has_service && context.world.pods.is_known();
    if !is_missing && (ready == pods.len()) {
        return;
    }
    let object = ObjectRef::new("Service", "kube-system", "kube-dns");
    let workloads = pods
        .iter()
        .filter_map(|pod| crate::world::index::workload_of(pod));
    let suspects: Vec<ObjectRef> = pods
        .iter()
        .filter(|pod| !pod.is_ready())
        .map(|pod| pod.reference())
        .chain(workloads)
        .collect();
    let issue = match ready {
        0 => found.critical(
            object,
            "no cluster DNS server is ready: names cannot be resolved",
        ),
        1 if pods.len() > 1 => found.warning(
            object,
            format!("1 of {} cluster DNS servers is ready", pods.len()),
        ),
        _ => return,
    };
    issue.suspects(suspects);
}
