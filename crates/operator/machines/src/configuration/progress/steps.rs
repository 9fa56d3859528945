//! Conditions for the steps of an attempt.

use k8s_openapi::jiff::Timestamp;
use nico_api::nixos_configuration::Step;
use nico_api::nixos_configuration::conditions::{
    ACTIVATED, BUILT, COPIED, EVALUATED, SOURCE_READY,
};
use nico_api::reason::ConfigurationReason;
use nico_api::{NixosConfigurationStatus, condition};

/// The condition types of the steps, in order.
pub(super) const STEPS: [&str; 5] = [SOURCE_READY, EVALUATED, BUILT, COPIED, ACTIVATED];

/// Returns the condition type that reports a step.
pub(super) fn condition_of(step: Step) -> &'static str {
    match step {
        Step::Source | Step::Files => SOURCE_READY,
        Step::Evaluate => EVALUATED,
        Step::Build => BUILT,
        Step::Copy | Step::Install => COPIED,
        Step::Activate | Step::Confirm | Step::Record => ACTIVATED,
    }
}

/// Returns the reason for the condition of a completed step.
pub(super) fn success_reason(kind: &str) -> ConfigurationReason {
    match kind {
        SOURCE_READY => ConfigurationReason::Resolved,
        EVALUATED => ConfigurationReason::Evaluated,
        BUILT => ConfigurationReason::Built,
        COPIED => ConfigurationReason::Copied,
        _ => ConfigurationReason::Activated,
    }
}

/// Returns the message for a step in progress.
pub(super) fn progress_message(step: Step) -> &'static str {
    match step {
        Step::Source => "fetching the commit",
        Step::Files => "adding the additional files",
        Step::Evaluate => "evaluating the flake output",
        Step::Build => "building the system",
        Step::Install => "inspecting the machine before the full installation",
        Step::Copy => "copying the closure to the host",
        Step::Activate => "activating the system",
        Step::Confirm => "confirming the activation over a new SSH connection",
        Step::Record => "recording the result",
    }
}

/// Records the time that each step of a successful attempt took. The attempt that activates a staged system repeats
/// the first steps in no time, so the longer time is kept.
pub(super) fn record_times(status: &mut NixosConfigurationStatus, activated: Option<Timestamp>) {
    let end = |kind| condition::find(&status.conditions, kind).map(|it| it.last_transition_time.0);
    let ends = [
        (Step::Evaluate, end(EVALUATED)),
        (Step::Build, end(BUILT)),
        (Step::Copy, end(COPIED)),
        (Step::Activate, activated),
    ];
    let Some(attempt) = &mut status.last_attempt else {
        return;
    };
    let mut start = attempt.started_at.as_ref().map(|it| it.0);
    for (step, end) in ends {
        if let Some((start, end)) = start.zip(end) {
            let seconds = attempt.seconds.entry(format!("{step:?}")).or_default();
            *seconds = (end.as_second() - start.as_second()).max(*seconds);
        }
        start = end;
    }
}
