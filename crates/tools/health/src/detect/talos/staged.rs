//! A configuration that waits for a reboot.

use crate::detect::{Context, Detector, Found};
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "talos-staged-change",
    layer: Layer::Talos,
    finds: "A machine's configuration for the next boot differs from the active one: a change is \
         staged or applied in try mode. Requires the role `os:admin`.",
    severity: "warning",
    fix: "drain and reboot the node when convenient, or apply the desired configuration again; a \
         change in try mode is reverted automatically",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for machine in super::machines(context).iter().filter(|one| one.is_staged) {
        // Not the machine itself, whose issue is taken for the reason of its Node's.
        let object = ObjectRef::new("TalosConfiguration", "", &machine.name);
        let message = "the next boot, planned or not, will load a configuration that differs from the \
             active one";
        found.warning(object, message);
    }
}
