//! Causes that actions carry: of a rollback, and of the renewal of a kubeconfig.

use std::fmt;

use nico_api::names::MachineName;
use serde::{Deserialize, Serialize};

/// How a rollout failed on a machine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Failure {
    /// The rollout, as [`crate::plan::rollout::RolloutInput::attempt`] names it.
    pub attempt: String,
    /// What was being done: a step of an apply, `Drain`, or `NodeReady`.
    pub step: String,
    /// What was said.
    pub message: String,
}

impl Failure {
    /// What failed, for a person.
    pub fn sentence(&self, machine: &MachineName) -> String {
        format!("{machine} failed at {}: {}", self.step, self.message)
    }
}

/// What is wrong with the published kubeconfig, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// The Secret holds nothing that can be used.
    Unusable,
    /// The new cluster does not take it.
    Refused,
    /// Nobody answered at its address for a while.
    Silent,
    /// Its client certificate has less than a quarter of its life left.
    Ending,
}

/// Why the published kubeconfig is replaced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cause {
    /// Something is wrong with it.
    Need(Need),
    /// The file on the machine that it came from changed.
    Changed,
    /// The machine that it came from is not known, or no control plane of the cluster any more.
    MachineLeft,
}

impl fmt::Display for Cause {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Need(Need::Unusable) => "what is in the Secret cannot be used",
            Self::Need(Need::Refused) => "the new cluster does not take the one in the Secret",
            Self::Need(Need::Silent) => "nobody answers at the address in the Secret",
            Self::Need(Need::Ending) => "the client certificate in the Secret ends before long",
            Self::Changed => "the file on the machine changed",
            Self::MachineLeft => "the one in the Secret came from no control plane of today",
        })
    }
}
