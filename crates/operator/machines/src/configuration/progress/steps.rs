//! Conditions for the steps of an attempt.

use nico_api::nixos_configuration::Step;
use nico_api::nixos_configuration::conditions::{
    ACTIVATED, BUILT, COPIED, EVALUATED, SOURCE_READY,
};
use nico_api::reason::ConfigurationReason;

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
