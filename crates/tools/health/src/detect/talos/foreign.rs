//! A machine that belongs to another cluster.

use crate::detect::{Context, Detector, Found};
use crate::facts::talos::Reach;
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "talos-other-secrets",
    layer: Layer::Talos,
    finds: "The machine at a node's address is configured with the secrets of another cluster.",
    severity: "critical; warning if the address appears only in the talosconfig",
    fix: "check whether another machine has taken the address; otherwise reset the machine and \
         configure it with this cluster's secrets",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for (machine, severity) in super::reached(context, Reach::Foreign) {
        let address = &machine.address;
        let message = format!("the machine at {address} does not have this cluster's secrets");
        found.add(severity, machine.reference(), message);
    }
}
