//! Machines that run different versions of Talos.

use std::collections::BTreeMap;

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "talos-version-skew",
    layer: Layer::Talos,
    finds: "Machines run different versions of Talos.",
    severity: "warning",
    fix: "finish the upgrade; a machine that fell back to its old version could not boot the new \
         one",
    detect,
};

/// How many machines of a version are named; more are counted.
const NAMED: usize = 3;

fn detect(context: &Context<'_>, found: &mut Found) {
    let mut versions: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for machine in super::machines(context) {
        if let Some(version) = &machine.version {
            versions.entry(version).or_default().push(&machine.name);
        }
    }
    if versions.len() < 2 {
        return;
    }
    let told = versions.iter().map(|(version, names)| match names.len() {
        ..=NAMED => format!("{version} on {}", names.join(", ")),
        count => format!("{version} on {count} machines"),
    });
    let told = told.collect::<Vec<_>>().join("; ");
    found.warning(super::versions(), format!("Talos versions differ: {told}"));
}
