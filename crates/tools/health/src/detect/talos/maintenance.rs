//! A machine that waits for a configuration.

use crate::detect::{Context, Detector, Found};
use crate::facts::talos::Reach;
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "talos-maintenance-mode",
    layer: Layer::Talos,
    finds: "A machine is in maintenance mode: it was reset, lost its disk, or booted from other media.",
    severity: "critical; warning if the address appears only in the talosconfig",
    fix: "apply its configuration, or boot it from its own disk; until then, anyone on its network \
         can configure it",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for (machine, severity) in super::reached(context, Reach::Maintenance) {
        let address = &machine.address;
        let message = format!("is in maintenance mode at {address}: it has no configuration");
        found.add(severity, machine.reference(), message);
    }
}
