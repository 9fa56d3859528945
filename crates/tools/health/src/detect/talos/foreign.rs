//! A machine that belongs to another cluster.

use crate::detect::{Context, Detector, Found};
use crate::facts::talos::Reach;
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "talos-other-secrets",
    layer: Layer::Talos,
    finds: "The machine at the address of a node is configured with the secrets of another cluster.",
    severity: "critical; a warning for an address that only the talosconfig has",
    fix: "see whether another machine has taken the address; else reset the machine, and configure it with this cluster's secrets",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for (machine, severity) in super::reached(context, Reach::Foreign) {
        let address = &machine.address;
        let message = format!("the machine at {address} has other secrets than this cluster");
        found.add(severity, machine.reference(), message);
    }
}
