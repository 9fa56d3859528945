//! A configuration that waits for a reboot.

use crate::detect::{Context, Detector, Found};
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "talos-staged-change",
    layer: Layer::Talos,
    finds: "The configuration of a machine's next boot differs from the active one: a change is staged, or is being tried. Needs the role `os:admin`.",
    severity: "warning",
    fix: "drain and reboot the node at a time of your choice, or apply the wanted configuration again; a change that is tried ends by itself",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for machine in super::machines(context).iter().filter(|one| one.is_staged) {
        // Not the machine itself, whose issue is taken for the reason of its Node's.
        let object = ObjectRef::new("TalosConfiguration", "", &machine.name);
        let message =
            "the next boot, planned or not, brings another configuration than the active one";
        found.warning(object, message);
    }
}
