//! A container that needs more memory than it may have.

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "pod-out-of-memory",
    layer: Layer::Workloads,
    finds: "A container recently ran out of memory and was killed (OOMKilled).",
    severity: "critical until it is running again or while it is in a crash loop, otherwise warning",
    fix: "raise the memory limit, or find out what uses the memory",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for pod in super::alive(context.world) {
        let killed = pod.containers().find_map(|container| {
            let states = [&container.state, &container.last_state].into_iter();
            let mut ends = states.filter_map(|state| state.terminated.as_ref());
            let end = ends.find(|end| end.reason == "OOMKilled")?;
            Some((container, end))
        });
        let Some((container, end)) = killed else {
            continue;
        };
        let is_down = container.state.waiting.is_some()
            || container.state.terminated.is_some()
            || super::crash_loops::is_looping(context, pod, container);
        if !is_down && !context.is_recent(end.finished_at, context.thresholds.recent_restart) {
            continue;
        }
        let message = format!(
            "container {} ran out of memory and was killed ({} restarts)",
            container.name, container.restart_count
        );
        let issue = match is_down {
            true => found.critical(pod.reference(), message),
            false => found.warning(pod.reference(), message),
        };
        let pressed = crate::issue::ObjectRef::new("Node", "", &pod.spec.node_name);
        issue.since(end.finished_at).suspects([pressed]);
    }
}
