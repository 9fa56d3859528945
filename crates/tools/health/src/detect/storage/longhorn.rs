//! A volume of Longhorn without enough copies, or without any.

use crate::detect::{Context, Detector, Found};
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "longhorn-volume",
    layer: Layer::Storage,
    finds: "A Longhorn volume is faulted, or has been degraded or attaching for a long time.",
    severity: "critical if faulted, otherwise warning",
    fix: "check the volume's replicas, and the Nodes and instance managers that host them",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for volume in &context.world.longhorn_volumes {
        let status = &volume.status;
        let changed = status
            .conditions
            .iter()
            .filter_map(|one| one.last_transition_time)
            .max();
        let claim = &status.kubernetes_status;
        let of_claim = match claim.pvc_name.as_str() {
            "" => String::new(),
            name => format!(" of claim {}/{name}", claim.namespace),
        };
        let degraded = status.last_degraded_at.parse().ok().or(changed);
        let object = ObjectRef::new("Volume", &volume.metadata.namespace, &volume.metadata.name);
        match (status.robustness.as_str(), status.state.as_str()) {
            ("faulted", _) => {
                found
                    .critical(
                        object,
                        format!("the volume{of_claim} has no usable replica left"),
                    )
                    .since(changed);
            }
            ("degraded", _) if context.lasts(degraded, context.thresholds.volume_degraded) => {
                found
                    .warning(
                        object,
                        format!("the volume{of_claim} has fewer replicas than desired"),
                    )
                    .since(degraded);
            }
            (_, "attaching") if context.lasts(changed, context.thresholds.volume_attaching) => {
                found
                    .warning(object, format!("the volume{of_claim} is stuck attaching"))
                    .since(changed);
            }
            _ => {}
        }
    }
}
