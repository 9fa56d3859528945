//! A machine that does not answer.

use crate::detect::{Context, Detector, Found};
use crate::facts::talos::Reach;
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "talos-not-answering",
    layer: Layer::Talos,
    finds: "A machine does not answer while others do, and its kubelet is not heard either.",
    severity: "critical; a warning for an address that only the talosconfig has",
    fix: "see that it is on and that its network is there; its console shows why it does not boot",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for (machine, severity) in super::reached(context, Reach::Silent) {
        let message = format!("does not answer at {}: {}", machine.address, machine.reason);
        found.add(severity, machine.reference(), message);
    }
}
