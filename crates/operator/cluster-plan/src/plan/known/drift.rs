//! Reads drift from the status of a NixosConfiguration.
//!
//! The configuration controller only reports the drift of a cluster's machine. The rollout repairs it
//! like any other update: it stages the desired revision, and activates it in the machine's turn.

use nico_api::names::MachineName;
use nico_api::nixos_configuration::conditions::{ACTIVATED, READY};
use nico_api::node_change::NodeChange;
use nico_api::reason::ConfigurationReason::Drifted;
use nico_api::{NixosConfiguration, condition};

use super::listing::list;

/// The description of the drift that was reported for the host, until the activation that repairs it
/// begins.
pub fn of(configuration: &NixosConfiguration) -> Option<&str> {
    let activated = condition::find(&configuration.status.as_ref()?.conditions, ACTIVATED)?;
    (activated.reason == Drifted.as_str()).then_some(&activated.message)
}

/// Whether drift was reported for the host.
pub fn is_reported(configuration: &NixosConfiguration) -> bool {
    of(configuration).is_some()
}

/// A sentence about the machines that have drifted; `None` if there are none.
pub fn describe(names: &[MachineName]) -> Option<String> {
    let verb = if names.len() == 1 { "has" } else { "have" };
    (!names.is_empty()).then(|| format!("{} {verb} drifted from the applied system", list(names)))
}

/// Whether the host has drifted, and the rollout has not staged or started its repair.
pub(crate) fn awaits_repair(configuration: &NixosConfiguration) -> bool {
    let status = configuration.status.as_ref();
    let current = status.filter(|it| it.observed_generation == configuration.metadata.generation);
    let ready = current.and_then(|status| condition::find(&status.conditions, READY));
    // During a turn, ignore the drift report that led to the turn. Count only one written for the
    // current generation.
    let is_turn = || {
        NodeChange::without_previous(configuration)
            .changing_since
            .is_some()
    };
    is_reported(configuration)
        && !configuration.spec.hold
        && (!is_turn() || ready.is_some_and(|ready| ready.reason == Drifted.as_str()))
}
