//! A Pod whose containers are started often.

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "pod-restarting",
    layer: Layer::Workloads,
    finds: "A Pod's containers have restarted many times, including recently.",
    severity: "warning",
    fix: "check the log of its previous run: `kubectl logs --previous`",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for pod in super::alive(context.world) {
        let last = pod
            .containers()
            .filter_map(|one| one.last_state.terminated.as_ref());
        let last = last.max_by_key(|end| end.finished_at);
        let Some(end) = last
            .filter(|end| context.is_recent(end.finished_at, context.thresholds.recent_restart))
        else {
            continue;
        };
        let restarts = pod.restarts();
        if restarts > context.thresholds.restarts {
            let message = format!(
                "{restarts} restarts, the last after exit code {} ({})",
                end.exit_code, end.reason
            );
            found.warning(pod.reference(), message);
        }
    }
}
