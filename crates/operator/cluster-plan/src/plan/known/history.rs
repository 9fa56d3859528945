//! Reads the previous rollout from the cluster's stored status.

use nico_api::kubernetes_cluster::{KubernetesClusterStatus, Revision, RolloutStatus};

use crate::observed::Observed;

/// The stored status, or an empty one if none has been written yet.
pub(crate) fn last_status(observed: &Observed) -> KubernetesClusterStatus {
    observed.cluster.status.clone().unwrap_or_default()
}

/// The target revision of the last rollout.
pub(crate) fn last_target(observed: &Observed) -> Option<Revision> {
    let last = last_status(observed).rollout?;
    Some(Revision::new(&last.target_commit, &last.target_hash))
}

/// The rollout in the stored status, provided that its target is the `desired` revision.
pub(crate) fn rollout_so_far(observed: &Observed, desired: &Revision) -> Option<RolloutStatus> {
    last_status(observed).rollout.filter(|last| {
        last.target_commit == desired.commit && last.target_hash == desired.configuration_hash
    })
}
