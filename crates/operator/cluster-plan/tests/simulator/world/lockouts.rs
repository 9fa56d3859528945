//! Lock-outs: how the configuration controller reports them, and how they end without NICO.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::NixosConfiguration;
use nico_api::nixos_configuration::Lockout;
use nico_api::node_change::NodeChange;
use nico_api::reason::ConfigurationReason as Reason;

use super::{World, at};
use crate::host::Cause;

impl World {
    /// A host reboots by itself after two minutes. One with power control does not, and a user comes after twenty.
    pub(super) fn reboot_locked_out_hosts(&mut self) {
        for (name, host) in &mut self.hosts {
            let has_control = self
                .machines
                .get(name)
                .is_some_and(|it| it.spec.power.is_some());
            let delay = if has_control { 1200 } else { 120 };
            if host.locked_out_at.is_some_and(|it| self.now >= it + delay) {
                host.boot(self.now);
                host.cause = Cause::Environment;
            }
        }
    }
}

pub(super) fn note(configuration: &mut NixosConfiguration, reason: Reason, now: i64) {
    if reason == Reason::NotConfirmed {
        let lockout = Lockout {
            commit: configuration.spec.reference.clone(),
            since: Time(at(now)),
            rollback: None,
        };
        configuration.status.get_or_insert_default().lockout = Some(lockout.into());
    }
}

pub(super) fn end(configuration: &mut NixosConfiguration) {
    let is_rollback = NodeChange::without_previous(configuration)
        .failure
        .is_some();
    if let Some(status) = &mut configuration.status
        && let Some(mut lockout) = status.lockout.take().filter(|_| is_rollback)
    {
        lockout.rollback = Some("NICO could not log in".to_owned());
        status.lockout = Some(lockout);
    }
}
