//! A volume that fills up. Seen only when the kubelets were asked.

use crate::detect::{Context, Detector, Found};
use crate::facts::deep::Portion;
use crate::issue::{Layer, Severity};

pub(super) static DETECTOR: Detector = Detector {
    id: "volume-filling",
    layer: Layer::Storage,
    finds: "With `--deep`: the volume of a PersistentVolumeClaim is nearly out of space or inodes.",
    severity: "warning from `volumeWarningPercent`, critical from `volumeCriticalPercent`",
    fix: "expand the claim if its StorageClass allows it, or delete data that is not needed",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for volume in &context.world.deep.volumes {
        let thresholds = context.thresholds;
        let (bytes, inodes) = (volume.bytes.percent(), volume.inodes.percent());
        let percent = bytes.max(inodes);
        let severity = match percent {
            full if full >= thresholds.volume_critical_percent => Severity::Critical,
            full if full >= thresholds.volume_warning_percent => Severity::Warning,
            _ => continue,
        };
        let of = match bytes >= inodes {
            true => in_bytes(volume.bytes),
            false => format!(
                "{} of {} inodes",
                volume.inodes.used, volume.inodes.capacity
            ),
        };
        let message = format!("{percent} % of the volume is used: {of}");
        found.add(severity, volume.claim.clone(), message);
    }
}

/// A portion in the largest unit in which the whole is at least 1.
fn in_bytes(portion: Portion) -> String {
    const UNITS: &[(&str, u64)] = &[("TiB", 1 << 40), ("GiB", 1 << 30), ("MiB", 1 << 20)];
    let unit = UNITS.iter().find(|(_, size)| portion.capacity >= *size);
    let (unit, size) = unit.copied().unwrap_or(("B", 1));
    let in_unit = |bytes: u64| bytes as f64 / size as f64;
    let (used, all) = (in_unit(portion.used), in_unit(portion.capacity));
    format!("{used:.1} of {all:.1} {unit}")
}
