//! The cluster's part in an EtcdRestore: no rollout runs, and the first node gets its system if it has none.
//!
//! The restore's own controller stops the hosts and replaces their data.

use kube::ResourceExt;
use nico_api::EtcdRestore;
use nico_api::etcd_restore::RestoreInProgress;

use super::health_check::HealthCheck;
use super::readiness::ConfigurationState::{
    Absent, Applied, Behind, New, Removing, Staged, Staging,
};
use super::readiness::MachineState;
use super::rollout::{Move, Permit, RolloutInput, RolloutPlan, State};

/// The plan that takes the place of the rollout's.
pub(super) fn plan(input: &RolloutInput<'_>, restore: &EtcdRestore) -> RolloutPlan {
    let step = first(input.machines, restore).and_then(|machine| {
        let step = next(machine, restore, Permit::for_restore(input, restore)?)?;
        Some((machine.machine.clone(), step))
    });
    RolloutPlan {
        moves: Vec::from_iter(step),
        in_progress: vec![],
        blocked: vec![],
        remarks: vec![],
        state: State::Joining,
        order: None,
    }
}

/// The value of `status.restore`.
pub(super) fn progress(members: &[MachineState], restore: &EtcdRestore) -> RestoreInProgress {
    let waits_for = first(members, restore).and_then(|machine| match &machine.configuration {
        New(progress) => Some(progress.message.clone()),
        // An activation that is still running could be rolled back in the middle of the restore.
        Behind(progress) if !progress.error.is_failure() => Some(progress.message.clone()),
        _ if needs_system(restore) => Some(
            machine
                .progress()
                .map_or("its system is not active yet".to_owned(), |it| {
                    it.message.clone()
                }),
        ),
        _ => None,
    });
    RestoreInProgress {
        name: restore.name_any(),
        waits_for,
    }
}

fn first<'a>(machines: &'a [MachineState], restore: &EtcdRestore) -> Option<&'a MachineState> {
    let name = restore.status.as_ref()?.machine.as_deref()?;
    machines.iter().find(|it| it.machine.as_str() == name)
}

fn needs_system(restore: &EtcdRestore) -> bool {
    restore.status.iter().any(|it| it.needs_system)
}

/// A host that runs Kubernetes keeps its system, even if another commit is desired.
fn next(machine: &MachineState, restore: &EtcdRestore, permit: Permit) -> Option<Move> {
    let started = restore.status.as_ref()?.started_at.as_ref()?.0;
    // An activation from before the restore has failed for lack of a cluster to join. A later one is not repeated.
    let may_retry = machine
        .annotations
        .changing_since
        .is_none_or(|it| it < started)
        || !machine.updated;
    match &machine.configuration {
        New(_) if !machine.updated => Some(Move::ReplaceFirstRevision(permit)),
        New(_) if machine.is_on_hold => Some(Move::Join(permit)),
        New(_) | Behind(_) if machine.awaits_permit() => Some(Move::Renew(permit)),
        // A health check would time out during the restore, and roll the host back.
        Applied if machine.annotations.changing_since.is_some() && !machine.has_drifted => {
            Some(Move::Complete)
        }
        _ if !needs_system(restore) => None,
        Absent => Some(Move::Create(permit)),
        Behind(progress) => (progress.error.is_failure() && may_retry).then_some(Move::Stage),
        Applied | Staging(_) | Staged(_) if !machine.updated => Some(Move::Stage),
        Applied => machine.has_drifted.then_some(Move::Stage),
        Staged(_) => Some(Move::Activate(HealthCheck::default(), permit)),
        New(_) | Staging(_) | Removing => None,
    }
}
