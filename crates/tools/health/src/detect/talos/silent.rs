//! A machine that does not answer.

use crate::detect::{Context, Detector, Found};
use crate::facts::talos::Reach;
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "talos-not-answering",
    layer: Layer::Talos,
    finds: "A machine does not respond while others do, and its kubelet has stopped reporting too.",
    severity: "critical; warning if the address appears only in the talosconfig",
    fix: "check that it is powered on and its network is up; if it does not boot, its console \
         shows why",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for (machine, severity) in super::reached(context, Reach::Silent) {
        let message = format!(
            "does not respond at {}: {}",
            machine.address, machine.reason
        );
        found.add(severity, machine.reference(), message);
    }
}
