//! An Ingress that its controller does not serve.

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;
use std::collections::BTreeSet;

pub(super) static DETECTOR: Detector = Detector {
    id: "ingress-without-address",
    layer: Layer::Platform,
    finds: "An Ingress has no address, although other Ingresses of its class have one.",
    severity: "warning",
    fix: "check its Events and the log of its controller",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    let has_address =
        |one: &&crate::facts::network::Ingress| !one.status.load_balancer.ingress.is_empty();
    let served: BTreeSet<&str> = context
        .world
        .ingresses
        .iter()
        .filter(has_address)
        .map(|one| one.spec.ingress_class_name.as_str())
        .collect();
    for ingress in context
        .world
        .ingresses
        .iter()
        .filter(|one| !has_address(one))
    {
        let since = ingress.metadata.creation_timestamp;
        let class = ingress.spec.ingress_class_name.as_str();
        if served.contains(class) && context.lasts(since, context.thresholds.starting) {
            let message =
                format!("has no address, although other Ingresses of class {class} have one");
            found.warning(ingress.reference(), message).since(since);
        }
    }
}
