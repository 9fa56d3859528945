//! The loss of a host during an activation.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Machine, NixosConfiguration, labels};

/// An activation after which NICO could not log in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Lockout {
    /// Git commit that was being activated.
    pub commit: String,
    /// Time at which NICO stopped waiting for the host.
    pub since: Time,
    /// The host's report of its rollback, once it is back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback: Option<String>,
}

impl NixosConfiguration {
    /// Returns the lock-out, unless the machine has been seen since.
    pub fn lockout(&self, machine: &Machine) -> Option<&Lockout> {
        let lockout = self.status.as_ref()?.lockout.as_deref()?;
        let seen = machine
            .status
            .as_ref()
            .and_then(|it| it.last_seen_time.as_ref());
        (lockout.rollback.is_none() && seen <= Some(&lockout.since) && !machine.responds())
            .then_some(lockout)
    }

    /// Whether a reboot may end a lock-out. The spec or the machine's cluster can forbid that.
    pub fn reboots_after_lockout(&self) -> bool {
        let of_cluster = self.annotations().get(labels::REBOOT_AFTER_LOCKOUT);
        (self.spec.activation().reboot_after_lockout)
            .unwrap_or(of_cluster.is_none_or(|it| it != "false"))
    }
}
