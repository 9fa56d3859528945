//! The scripts that shut a host down with its cluster. They take durations, so that no clocks have to agree.

use std::time::Duration;

use super::{RESTART, assemble, quote};

/// The place of the script on the host. It is gone after a boot, so a late request cannot stop a host that has returned.
const FILE: &str = "${NICO_ROOT:-}/run/nico-shutdown/script";

/// The seconds that the containers have if the timer shuts the host down.
const LAST_GRACE_PERIOD: u64 = 15;

/// Starts a timer that shuts the host down after this time, and installs what the other scripts run.
pub fn schedule(time: Duration) -> String {
    let script = assemble(
        &[
            RESTART,
            include_str!("pods.sh"),
            include_str!("pre_stop.sh"),
            include_str!("sidecars.sh"),
            include_str!("volumes.sh"),
            include_str!("shutdown.sh"),
        ],
        r#""$@""#,
    );
    let seconds = time.as_secs().max(1);
    format!(
        "mkdir -p -m 700 \"$(dirname {FILE})\" && printf %s {} >{FILE}.new && mv {FILE}.new {FILE} &&\n\
         sh {FILE} schedule {seconds} {LAST_GRACE_PERIOD}\n",
        quote(&script)
    )
}

/// Ends the Pods that use a network file system, and unmounts it, within this time.
pub fn release_shares(time: Duration) -> String {
    step(time, "release_volumes shares")
}

/// Does the same for network block devices.
pub fn release_disks(time: Duration) -> String {
    step(time, "release_volumes disks")
}

/// Stops Kubernetes, and ends the containers of the workloads within this time.
pub fn stop_pods(time: Duration) -> String {
    step(time, "stop_pods")
}

/// Returns at once. The host ends its remaining containers within this time, and powers off.
pub fn halt(time: Duration) -> String {
    run(&format!("detach nico-shutdown 2 {}", time.as_secs()))
}

/// Drops the timer, and starts Kubernetes again if it was stopped. It also works where an earlier release has started the timer.
pub fn cancel() -> String {
    assemble(
        &[include_str!("cancel_shutdown.sh")],
        &format!("cancel_shutdown {FILE}"),
    )
}

/// The script of an earlier release, which may have begun the stop, knows only `stop_pods`.
fn step(time: Duration, function: &str) -> String {
    let seconds = time.as_secs();
    let earlier = match function {
        "stop_pods" => format!("stop_pods {seconds}"),
        _ => "true".to_owned(),
    };
    run(&format!(
        "$(grep -q '^step()' {FILE} && echo step {seconds} {function} || echo {earlier})"
    ))
}

fn run(arguments: &str) -> String {
    format!(
        "[ -e {FILE} ] || {{ echo 'the host has booted since the stop began' >&2; exit 1; }}\nsh {FILE} {arguments}\n"
    )
}
