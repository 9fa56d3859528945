//! Recognizes a cluster by its CA. A control plane that has lost its data starts as a new, empty cluster, whose
//! kubeconfig works.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::EtcdBackup;
use nico_api::kubernetes_cluster::{Authority, OtherAuthority};
use nico_api::labels::APPROVED_INCARNATION;

use crate::kubeconfig::Kubeconfig;
use crate::observed::{KubeconfigState, Observed};

/// The value of `status.authority`.
pub(crate) fn authority(observed: &Observed, now: Timestamp) -> Option<Box<Authority>> {
    let mut known = known(observed)?;
    known.since = stored(observed).and_then(|before| match share_a_key(before, &known.keys) {
        true => before.since.clone(),
        false => Some(Time(now)),
    });
    known.other = other(observed);
    Some(Box::new(known))
}

/// Whether a backup may be of this cluster, and not of an earlier or an empty one with its name.
pub(crate) fn may_own(observed: &Observed, backup: &EtcdBackup) -> bool {
    stored(observed).is_none_or(|it| it.may_own(backup))
}

/// Whether a kubeconfig that was read from a host is that of another cluster.
pub(crate) fn is_foreign(observed: &Observed, found: &Kubeconfig) -> bool {
    known(observed).is_some_and(|it| !share_a_key(&it, &found.contents().ca_keys()))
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
    let is_earlier = |it: &&EtcdBackup| {
        it.is_good() && may_own(observed, it) && it.incarnation() != Some(&incarnation)
    };
    let last_backup = observed.backups.iter().rfind(is_earlier);
    is_foreign(observed, found).then(|| OtherAuthority {
        machine: found.machine().to_string(),
        last_backup: last_backup.map(ResourceExt::name_any),
        incarnation,
    })
}

/// The kubeconfig's Secret may be deleted or overwritten, so it counts only while it works, or if the status has no keys.
fn known(observed: &Observed) -> Option<Authority> {
    let published = match &observed.kubeconfig {
        KubeconfigState::Published(it) => it.contents.as_ref().ok(),
        KubeconfigState::Verified(_) | KubeconfigState::Missing(_) => None,
    };
    match (published, stored(observed)) {
        (Some(contents), stored) if stored.is_none() || observed.workload.view().is_some() => {
            Some(Authority {
                keys: contents.ca_keys(),
                incarnation: contents.incarnation(),
                ..Authority::default()
            })
        }
        (_, stored) => stored.cloned(),
    }
}

fn stored(observed: &Observed) -> Option<&Authority> {
    observed.cluster.status.as_ref()?.authority.as_deref()
}

fn share_a_key(authority: &Authority, keys: &[String]) -> bool {
    authority.keys.iter().any(|it| keys.contains(it))
}

fn is_approved(observed: &Observed, incarnation: &String) -> bool {
    observed.cluster.annotations().get(APPROVED_INCARNATION) == Some(incarnation)
}
