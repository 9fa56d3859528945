//! Talos' own diagnostics.

use crate::detect::{Context, Detector, Found};
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "talos-diagnostic",
    layer: Layer::Talos,
    finds: "Talos reports a diagnostic warning, such as host addresses that overlap with the Pod \
         subnet.",
    severity: "warning",
    fix: "follow the instructions on the diagnostic's page at talos.dev",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for machine in super::machines(context) {
        for (id, message) in &machine.diagnostics {
            let object = ObjectRef::new("TalosDiagnostic", "", format!("{id} on {}", machine.name));
            let issue = found.warning(object, message);
            issue.fix(format!("see https://talos.dev/diagnostic/{id}"));
        }
    }
}
