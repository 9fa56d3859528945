//! Approves the defragmentation of one etcd member after another. A member answers no request meanwhile.

use kube::ResourceExt;
use nico_api::kubernetes_cluster::Change;
use nico_api::labels;
use nico_api::machine_operation::OperationPhase;

use crate::plan::known::disruptive_operation::{Operation, is_defragmenting};

use super::{Move, Planner, membership};
use crate::plan::permitted::disruption::Disruption;

/// The leader goes last, because its pause may cause an election.
pub(super) fn approve(planner: &mut Planner<'_>) {
    let input = planner.cluster.input;
    let open = input.requested.iter().filter(|it| is_defragmenting(it));
    let open = open.filter_map(|operation| {
        let mut machines = input.machines.iter();
        Some((
            machines.find(|it| it.machine.as_str() == operation.spec.machine_ref.name)?,
            *operation,
        ))
    });
    let next = open.min_by_key(|(machine, operation)| {
        (
            !operation.is_approved(),
            input.peer_of(machine).map(|it| (!it.is_up, it.is_leader)),
        )
    });
    let Some((machine, operation)) = next else {
        return;
    };
    if operation.is_approved() && !operation.has_expired_permit(input.now) {
        return;
    }
    let is_automatic = operation.labels().contains_key(labels::CLUSTER);
    if is_automatic
        && operation.phase() == OperationPhase::Pending
        && (input.paused || input.closed_window.is_some())
    {
        membership::delete(planner, operation);
    } else if let Some(permit) =
        planner.permit(machine, Change::Defragment, Disruption::Defragment(machine))
    {
        let operation = Operation {
            name: operation.name_any(),
            uid: operation.uid().unwrap_or_default(),
            ..Operation::default()
        };
        planner.push(machine, Move::Approve(operation.into(), permit));
    }
}
