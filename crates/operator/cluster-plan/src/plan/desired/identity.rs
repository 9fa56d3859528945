//! Recognizes a cluster by its CA. A control plane that has lost its data starts as a new, empty cluster, whose
//! kubeconfig works.

use kube::ResourceExt;
use nico_api::EtcdBackup;
use nico_api::kubernetes_cluster::{Authority, OtherAuthority};
use nico_api::labels::APPROVED_INCARNATION;

use crate::kubeconfig::{Contents, Kubeconfig};
use crate::observed::{KubeconfigState, Observed};

/// The value of `status.authority`.
pub(crate) fn authority(observed: &Observed) -> Option<Box<Authority>> {
    Some(Box::new(Authority {
        keys: known_keys(observed)?,
        other: other(observed),
    }))
}

/// Whether a kubeconfig that was read from a host is that of another cluster.
pub(crate) fn is_foreign(observed: &Observed, found: &Kubeconfig) -> bool {
    let keys = found.contents().ca_keys();
    known_keys(observed).is_some_and(|known| !known.iter().any(|it| keys.contains(it)))
        && !is_approved(observed, &found.contents().incarnation())
}

/// The CA that serves in place of the cluster's. It counts until the cluster's own is seen again.
pub(crate) fn other(observed: &Observed) -> Option<OtherAuthority> {
    let found = match &observed.kubeconfig {
        KubeconfigState::Published(_) if observed.workload.view().is_some() => return None,
        KubeconfigState::Published(published) => published.found.as_ref(),
        KubeconfigState::Verified(found) => Some(found),
        KubeconfigState::Missing(_) => None,
    };
    let Some(found) = found else {
        let last = observed.cluster.status.as_ref()?.other_authority();
        return last
            .filter(|it| !is_approved(observed, &it.incarnation))
            .cloned();
    };
    let incarnation = found.contents().incarnation();
    let is_earlier = |it: &&EtcdBackup| it.is_good() && it.incarnation() != Some(&incarnation);
    let last_backup = observed.backups.iter().rfind(is_earlier);
    is_foreign(observed, found).then(|| OtherAuthority {
        machine: found.machine().to_string(),
        last_backup: last_backup.map(ResourceExt::name_any),
        incarnation,
    })
}

/// The kubeconfig's Secret may be deleted or overwritten, so it counts only while it works, or if the status has no keys.
fn known_keys(observed: &Observed) -> Option<Vec<String>> {
    let published = match &observed.kubeconfig {
        KubeconfigState::Published(it) => it.contents.as_ref().ok().map(Contents::ca_keys),
        KubeconfigState::Verified(_) | KubeconfigState::Missing(_) => None,
    };
    let status = observed.cluster.status.as_ref();
    let stored = status.and_then(|it| Some(it.authority.as_ref()?.keys.clone()));
    match observed.workload.view() {
        Some(_) => published.or(stored),
        None => stored.or(published),
    }
}

fn is_approved(observed: &Observed, incarnation: &String) -> bool {
    observed.cluster.annotations().get(APPROVED_INCARNATION) == Some(incarnation)
}
