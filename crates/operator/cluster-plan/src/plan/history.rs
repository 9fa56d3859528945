//! The last rollout, as the status that was written last has it.

use nico_api::kubernetes_cluster::{KubernetesClusterStatus, Revision, RolloutStatus};

use crate::observed::Observed;

/// The status that was written last; an empty one before the first.
pub(super) fn last_status(observed: &Observed) -> KubernetesClusterStatus {
    observed.cluster.status.clone().unwrap_or_default()
}

/// The revision that was rolled out last.
pub(super) fn last_target(observed: &Observed) -> Option<Revision> {
    let last = last_status(observed).rollout?;
    Some(Revision::new(&last.target_commit, &last.target_hash))
}

/// The rollout of a revision, if the status was last written during it or after it.
pub(super) fn rollout_so_far(observed: &Observed, wanted: &Revision) -> Option<RolloutStatus> {
    last_status(observed).rollout.filter(|last| {
        last.target_commit == wanted.commit && last.target_hash == wanted.configuration_hash
    })
}
