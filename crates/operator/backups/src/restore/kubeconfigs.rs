//! Keeps a restore from reviving the personal kubeconfigs that were revoked after its data was written.
//!
//! The cluster's annotation lists those that are valid, so one that NICO has no record of is revoked too.

use kube::ResourceExt;
use nico_api::labels::{KUBECONFIGS, USER_ROLE};
use nico_api::names::is_object_name;
use nico_api::{EtcdRestore, KubernetesCluster};
use nico_distribution::script::restore::revoke_accounts;

/// Returns the script that revokes them. A recovery keeps the newest data, so without a list it revokes none.
pub(super) fn script(restore: &EtcdRestore, cluster: Option<&KubernetesCluster>) -> Option<String> {
    let listed = cluster.and_then(|it| it.annotations().get(KUBECONFIGS));
    let is_plain = |account: &&str| account.split('=').map(is_object_name).eq([true, true]);
    let kept = Vec::from_iter(listed.iter().flat_map(|it| it.split(' ')).filter(is_plain));
    (listed.is_some() || restore.spec.backup_ref.is_some())
        .then(|| revoke_accounts(USER_ROLE, &kept))
}
