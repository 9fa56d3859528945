//! A container in a crash loop. The kubelet shows `CrashLoopBackOff` for only a part of each cycle,
//! so the container's recent terminations count too.

use jiff::SignedDuration;

use crate::detect::{Context, Detector, Found};
use crate::facts::meta::gist;
use crate::facts::pod::{ContainerStatus, Pod, Running, Terminated};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "pod-crash-looping",
    layer: Layer::Workloads,
    finds: "A container, including an init container or sidecar, keeps crashing or cannot be started.",
    severity: "critical",
    fix: "check the log of its previous run: `kubectl logs --previous`",
    detect,
};

/// The back-offs before this many restarts take longer than two minutes.
const MANY_RESTARTS: u32 = 5;

/// The kubelet resets the back-off of a container that has run for this long.
const STABLE_RUN: SignedDuration = SignedDuration::from_mins(10);

/// The kubelet's longest back-off.
const MAX_BACK_OFF: SignedDuration = SignedDuration::from_mins(5);

/// A longer pause before a restart shows that the container crashed several times in a row.
const FIRST_BACK_OFF: SignedDuration = SignedDuration::from_secs(15);

/// The time by which a run must outlast the previous one before the container counts as recovered.
const RECOVERY_MARGIN: SignedDuration = SignedDuration::from_secs(30);

fn detect(context: &Context<'_>, found: &mut Found) {
    for pod in super::alive(context.world) {
        let Some(container) = pod.containers().find(|it| is_looping(context, pod, it)) else {
            continue;
        };
        let (name, restarts) = (&container.name, container.restart_count);
        let since = pod.not_ready_since().filter(|_| !pod.is_ready());
        if let Some(error) = start_error(container) {
            let message =
                format!("container {name} cannot be started ({restarts} restarts): {error}");
            found.critical(pod.reference(), message).since(since).fix(
                "fix the container's command, image or mounts; it has no log, because it never ran",
            );
            continue;
        }
        let how = last_termination(container).map_or(String::new(), |end| {
            format!(", last exit code {} ({})", end.exit_code, end.reason)
        });
        let probes = context.index.events(&pod.reference());
        let probe = probes.iter().find(|event| event.reason == "Unhealthy");
        let probe = probe.map_or(String::new(), |event| format!("; {}", event.message));
        let message = format!("container {name} keeps crashing: {restarts} restarts{how}{probe}");
        found.critical(pod.reference(), message).since(since);
    }
}

/// Whether the container is in a crash loop that has lasted long enough to be reported.
pub(super) fn is_looping(context: &Context<'_>, pod: &Pod, container: &ContainerStatus) -> bool {
    let (state, previous) = (&container.state, container.last_state.terminated.as_ref());
    let is_crashing = match (&state.waiting, &state.terminated, &state.running, previous) {
        (Some(waiting), ..) => matches!(&*waiting.reason, "CrashLoopBackOff" | "RunContainerError"),
        (_, Some(end), _, Some(previous)) => {
            let mut init = pod.status.init_container_statuses.iter();
            // A container that is restarted even after a success loops with exit code 0.
            let has_completed = end.exit_code == 0
                && (previous.exit_code != 0 || init.any(|it| it.name == container.name));
            !has_completed && crashed_again(context, end, previous)
        }
        (_, _, Some(run), Some(previous)) => is_between_crashes(context, pod, run, previous),
        _ => false,
    };
    let has_lasted =
        || !pod.is_ready() && context.lasts(pod.not_ready_since(), context.thresholds.crash_loop);
    is_crashing && (container.restart_count >= MANY_RESTARTS || has_lasted())
}

fn crashed_again(context: &Context<'_>, end: &Terminated, previous: &Terminated) -> bool {
    let (Some(end), Some(previous)) = (end.finished_at, previous.finished_at) else {
        return false;
    };
    context.age(end) < STABLE_RUN && end.duration_since(previous) < STABLE_RUN + MAX_BACK_OFF
}

/// Whether a running container was started after a back-off, and has not yet shown that it recovered.
fn is_between_crashes(
    context: &Context<'_>,
    pod: &Pod,
    run: &Running,
    previous: &Terminated,
) -> bool {
    let (Some(start), Some(previous_start), Some(previous_end)) =
        (run.started_at, previous.started_at, previous.finished_at)
    else {
        return false;
    };
    let previous_run = previous_end.duration_since(previous_start);
    let recovered_after = match pod.is_ready() {
        true => previous_run + RECOVERY_MARGIN,
        false => STABLE_RUN,
    };
    previous_run < STABLE_RUN
        && start.duration_since(previous_end) > FIRST_BACK_OFF
        && context.age(start) < recovered_after
}

fn last_termination(container: &ContainerStatus) -> Option<&Terminated> {
    let current = container.state.terminated.as_ref();
    current.or(container.last_state.terminated.as_ref())
}

/// The runtime's error for a container whose process could not be started. Other termination
/// messages stay out of reports, because they may be the container's log.
fn start_error(container: &ContainerStatus) -> Option<String> {
    let waiting = container.state.waiting.as_ref();
    let waiting = waiting.filter(|it| it.reason == "RunContainerError");
    let end = last_termination(container)
        .filter(|end| matches!(&*end.reason, "StartError" | "ContainerCannotRun"));
    let message = end.map(|it| &it.message).or(waiting.map(|it| &it.message));
    message.map(|message| gist(message))
}
