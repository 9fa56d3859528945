//! Removes etcd members through a MachineOperation on one of the remaining control plane nodes.
//!
//! A member that belongs to no machine of the cluster is never removed: someone else may manage it.

use std::time::Duration;

use kube::ResourceExt;
use nico_api::MachineOperation;
use nico_api::duration::has_elapsed;
use nico_api::machine_operation::{OperationPhase, OperationType};
use nico_api::names::MachineName;

use crate::action::Action;
use crate::plan::known::etcd::Peer;
use crate::plan::known::readiness::MachineState;
use crate::plan::permitted::removal_rules::is_left_behind;

use super::{Move, Planner};
use crate::plan::permitted::disruption;
use crate::plan::permitted::disruption::{Disruption, Permit};

/// The delay before a removal is retried. etcd refuses changes for 5 s after a member has connected.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// Advances the removal of a member. Returns the error of an attempt that has failed.
pub(super) fn remove(planner: &mut Planner<'_>, peer: &Peer, permit: Permit) -> Option<String> {
    let input = planner.cluster.input;
    let id = peer.id.filter(|_| planner.removes.is_none())?;
    planner.removes = Some(id);
    let can_remove = |machine: &&MachineState| {
        let own = input.voter_of(machine);
        machine.host.is_available && own.is_some_and(|own| own.is_up && own.id != peer.id)
    };
    let mut hosts =
        (planner.cluster).that(|it| it.machine.is_control_plane() && it.active.is_none());
    // The leaving voters may be the only ones that work.
    hosts.extend((input.leaving.iter()).filter(|it| !peer.votes() && !it.is_being_removed()));
    hosts.retain(can_remove);
    let Some(operation) = input.removal_of(peer) else {
        if let Some(host) = hosts.first() {
            let name = peer.name.clone();
            planner.push(host, Move::RemoveEtcdMember { id, name, permit });
        }
        return None;
    };
    let status = operation.status.clone().unwrap_or_default();
    let is_over = match status.finished_at {
        Some(end) => has_elapsed(end.0, RETRY_INTERVAL, input.now),
        None => {
            let host = &operation.spec.machine_ref.name;
            let is_permitted = operation.is_approved() && !operation.has_expired_permit(input.now);
            !is_permitted || !hosts.iter().any(|it| it.machine.as_str() == host)
        }
    };
    if is_over {
        delete(planner, operation);
    }
    let has_failed = operation.phase() == OperationPhase::Failed;
    status.message.filter(|_| has_failed)
}

/// Removes members that were left behind, and deletes the operations that are no longer needed.
pub(super) fn clean_up(planner: &mut Planner<'_>) {
    let input = planner.cluster.input;
    for peer in input.peers() {
        if !input.paused
            && is_left_behind(&planner.cluster, peer)
            && let Ok(permit) = disruption::check(&planner.cluster, Disruption::RemoveMember(peer))
        {
            remove(planner, peer, permit);
        }
    }
    let needed = planner.removes.map(|id| id.to_string());
    for operation in input.requested {
        let is_obsolete = operation.spec.type_ == OperationType::RemoveEtcdMember
            && operation.spec.etcd_member != needed;
        if is_obsolete && operation.phase() != OperationPhase::Running {
            delete(planner, operation);
        }
    }
}

/// Deletes an operation that the cluster has requested.
pub(super) fn delete(planner: &mut Planner<'_>, operation: &MachineOperation) {
    let Ok(machine) = operation.spec.machine_ref.name.parse::<MachineName>() else {
        return;
    };
    let deletion = Action::DeleteOperation {
        machine: machine.clone(),
        name: operation.name_any(),
        uid: operation.uid().unwrap_or_default(),
    };
    planner.moves.push((machine, Move::Act(deletion)));
}
