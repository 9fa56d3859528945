//! Conditions for the steps of an attempt.

use nico_api::nixos_configuration::Step;
use nico_api::nixos_configuration::conditions::{
    ACTIVATED, BUILT, COPIED, EVALUATED, SOURCE_READY,
};
use nico_api::reason::ConfigurationReason;

/// The conditions of the steps, in their order.
pub(super) const STEPS: [&str; 5] = [SOURCE_READY, EVALUATED, BUILT, COPIED, ACTIVATED];

/// The condition in which a step shows.
pub(super) fn condition_of(step: Step) -> &'static str {
    match step {
        Step::Source | Step::Files => SOURCE_READY,
        Step::Evaluate => EVALUATED,
        Step::Build => BUILT,
        Step::Copy | Step::Install => COPIED,
        Step::Activate | Step::Confirm | Step::Record => ACTIVATED,
    }
}

/// What is said of a step that is done.
pub(super) fn success_of(kind: &str) -> ConfigurationReason {
    match kind {
        SOURCE_READY => ConfigurationReason::Resolved,
        EVALUATED => ConfigurationReason::Evaluated,
        BUILT => ConfigurationReason::Built,
        COPIED => ConfigurationReason::Copied,
        _ => ConfigurationReason::Activated,
    }
}

/// What is said of a step under way.
pub(super) fn doing(step: Step) -> &'static str {
    match step {
        Step::Source => "the commit is being fetched",
        Step::Files => "the additional files are being put in",
        Step::Evaluate => "the flake output is being evaluated",
        Step::Build => "the system is being built",
        Step::Install => "the machine is looked at before it is installed from scratch",
        Step::Copy => "the closure is being copied to the host",
        Step::Activate => "the system is being activated",
        Step::Confirm => "the host is being asked over a new connection",
        Step::Record => "the result is being recorded",
    }
}
