//! Decides which updates may reboot their machine, when reboots are confined to maintenance windows.
//!
//! Outside a window, a machine is updated without a reboot. If it then needs one, it is updated again in a window,
//! to the same system but with a reboot. That second update has the drain and the checks of any other.

use nico_api::NixosConfigurationSpec;
use nico_api::kubernetes_cluster::{MaintenanceScope, RolloutStrategy};
use nico_api::nixos_configuration::RebootPolicy;
use nico_api::node_change::NodeChange;

use crate::plan::known::drift;
use crate::plan::known::inventory::MachineView;
use crate::plan::known::progress::has_run;
use crate::plan::known::revision::{has_deferred_reboot, is_same_revision, may_reboot};

/// Whether updates may reboot their machine, but only in a window.
pub(crate) fn are_confined(strategy: &RolloutStrategy) -> bool {
    let scope = strategy.schedule().map(|it| it.scope);
    strategy.reboot == RebootPolicy::IfNeeded && scope == Some(MaintenanceScope::Reboots)
}

/// Removes the permission to reboot from the `desired` spec, unless the machine may use it now.
pub(crate) fn confine(desired: &mut NixosConfigurationSpec, view: &MachineView<'_>, is_open: bool) {
    let Some(existing) = view.configuration.filter(|it| has_run(it)) else {
        return;
    };
    let permission = desired.activation.take();
    let is_draining = view.node.is_some_and(|it| it.drain.is_some());
    let is_allowed = if !is_same_revision(&existing.spec, desired) {
        is_open
    } else if may_reboot(&existing.spec) {
        // The repair of drift is a new update, which would otherwise be staged and withdrawn forever.
        is_open || is_draining || !existing.spec.hold && !drift::is_reported(existing)
    } else if existing.spec.hold {
        is_open && !is_draining
    } else {
        let is_changing = NodeChange::without_previous(existing)
            .changing_since
            .is_some();
        is_open && has_deferred_reboot(view) && !is_changing
    };
    desired.activation = permission.filter(|_| is_allowed);
}
