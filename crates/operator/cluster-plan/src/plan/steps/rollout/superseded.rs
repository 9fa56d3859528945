//! Lets one rollback undo a node's update together with an earlier one whose rollout never finished.
//!
//! The system between the two is unproven, and may be what makes the node or its Pods fail. During the node's own turn, the
//! previous spec still has to be the one that the host ran last. So the earlier update is set aside until that turn has ended.

use nico_api::node_change::health_check::{Effect, Watch};
use nico_api::node_change::{NodeChange, SupersededUpdate};

use crate::plan::known::readiness::MachineState;
use crate::plan::known::reversibility::{Occasion, can_roll_back};

/// The completed update that staging another revision supersedes; `None` if its rollout has finished, or it cannot be undone.
pub(super) fn set_aside(machine: &MachineState) -> Option<SupersededUpdate> {
    let watch = machine.watch().filter(|it| it.until.is_none())?;
    let previous = machine.record.previous()?;
    can_roll_back(machine, Occasion::Later).then(|| SupersededUpdate {
        previous,
        undo: watch.undo,
        etcd_version: watch.etcd_version,
        keeps_token: machine.record.has(Effect::KeepsToken),
    })
}

/// Extends the record of a node whose turn has ended, so that a rollback undoes the `earlier` update too.
pub(super) fn merge(mut record: NodeChange, earlier: Option<&SupersededUpdate>) -> NodeChange {
    let Some(earlier) = earlier else {
        return record;
    };
    let check = &mut record.health_check;
    let watch = check.watch.get_or_insert_with(|| {
        Box::new(Watch {
            undo: earlier.undo,
            inherited: true,
            ..Watch::default()
        })
    });
    watch.undo = watch.undo.max(earlier.undo);
    watch.etcd_version = earlier.etcd_version.or(watch.etcd_version);
    (check.effects).extend(earlier.keeps_token.then_some(Effect::KeepsToken));
    record.with_previous(&earlier.previous)
}
