//! An image that cannot be fetched.

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "pod-image-pull",
    layer: Layer::Workloads,
    finds: "An image cannot be pulled, or its name is invalid.",
    severity: "critical",
    fix: "fix the image name or tag, or the registry credentials",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for pod in super::alive(context.world) {
        const REASONS: &[&str] = &[
            "ErrImagePull",
            "ImagePullBackOff",
            "InvalidImageName",
            "ErrImageNeverPull",
        ];
        let Some((container, waiting)) = pod.waiting(REASONS).next() else {
            continue;
        };
        let since = pod.not_ready_since();
        if !context.lasts(since, context.thresholds.pending) {
            continue;
        }
        let why = match waiting.message.as_str() {
            "" => &waiting.reason,
            message => message,
        };
        let message = format!("container {}: cannot pull the image: {why}", container.name);
        found
            .critical(pod.reference(), message)
            .since(since)
            .suspects(super::dns(why));
    }
}
