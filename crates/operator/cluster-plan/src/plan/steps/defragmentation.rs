//! Decides when an etcd member is defragmented without a user's request.
//!
//! Each member has one MachineOperation, which is deleted a day after it has ended. That limits how often it runs.

use k8s_openapi::jiff::Timestamp;
use nico_etcd::Space;

use crate::action::Action;
use crate::plan::known::disruptive_operation::is_defragmenting;

use super::requests;
use crate::plan::known::inventory::Inventory;
use crate::plan::permitted::window;

/// The requests for the members that are full or have much unused space. The rollout approves them in turn.
pub(crate) fn due(inventory: &Inventory<'_>, now: Timestamp) -> Vec<Action> {
    let (observed, cluster) = (inventory.observed, &inventory.observed.cluster);
    let is_allowed = cluster.spec.defragment_etcd != Some(false)
        && !cluster.is_paused()
        && observed.restore.is_none()
        && window::closed(cluster, now).is_none();
    let Some(etcd) = inventory.etcd.as_ref().filter(|_| is_allowed) else {
        return vec![];
    };
    let peers = etcd.peers.iter().filter(|it| it.votes());
    let peers =
        peers.filter(|it| etcd.is_full() || it.space.is_some_and(Space::is_worth_defragmenting));
    let requests = peers.filter_map(|peer| {
        let machine = peer.machine.clone()?;
        let operation = Box::new(requests::defragmentation(observed, &machine));
        let mut existing = inventory.get(&machine).operations.iter();
        let exists =
            existing.any(|it| is_defragmenting(it) || it.metadata.name == operation.metadata.name);
        (!exists).then_some(Action::RequestDefragmentation { machine, operation })
    });
    requests.collect()
}
