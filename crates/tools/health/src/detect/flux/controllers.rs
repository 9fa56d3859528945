//! A controller of Flux that does not run.

use crate::detect::{Context, Detector, Found};
use crate::facts::meta::Object;
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "flux-controller-down",
    layer: Layer::Flux,
    finds: "A Flux controller (or the Flux Operator) has no available Pod, so its resources are not \
         reconciled.",
    severity: "critical",
    fix: "check its Pod; its resources are not reconciled until it runs",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for controller in super::controllers(context.world) {
        if controller.wanted() == 0 || controller.serving() > 0 || !controller.is_observed() {
            continue;
        }
        let reference = controller.reference();
        let pods = context.index.pods_of(&reference);
        let since = pods.iter().filter_map(|pod| pod.not_ready_since()).min();
        if !context.lasts(since, context.thresholds.crash_loop) {
            continue;
        }
        let pods: Vec<_> = pods.iter().map(|pod| Object::reference(*pod)).collect();
        found
            .critical(reference, "this Flux controller is not running")
            .since(since)
            .suspects(pods);
    }
}
