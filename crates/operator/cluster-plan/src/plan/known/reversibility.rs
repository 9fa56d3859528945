//! Decides whether the update of a node can be undone. Every rollback asks this rule, or the history entry that it has marked.
//!
//! While a host waits for its confirmation, its guard applies the part about etcd, and is told the part about settings.

use nico_api::kubernetes_cluster::IrreversibleCause;
use nico_api::node_change::health_check::{Effect, Undo};

use super::readiness::MachineState;

/// The time at which an update would be undone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Occasion {
    /// In the node's own turn.
    OwnTurn,
    /// After its turn, when other nodes may have followed it.
    Later,
}

/// The reason why the machine's last update cannot be undone.
pub(crate) fn irreversible(
    machine: &MachineState,
    occasion: Occasion,
) -> Option<IrreversibleCause> {
    let watch = machine.watch();
    // etcd raises that version once all members run the new one, so the first members of an upgrade can still return.
    let etcd_versions = (watch.and_then(|it| it.etcd_version)).zip(machine.host.etcd_version);
    if etcd_versions.is_some_and(|(before, now)| now > before) {
        Some(IrreversibleCause::EtcdUpgraded)
    } else if machine.record.has(Effect::Irreversible) {
        Some(IrreversibleCause::Setting)
    } else if occasion == Occasion::Later && watch.is_some_and(|it| it.undo == Undo::Unsupported) {
        Some(IrreversibleCause::MinorVersion)
    } else {
        None
    }
}

/// Whether the machine has a previous spec, to which it can return without harm.
pub(crate) fn can_roll_back(machine: &MachineState, occasion: Occasion) -> bool {
    machine.record.previous.is_some() && irreversible(machine, occasion).is_none()
}
