//! Decides when the cluster is searched for APIs that an upgrade removes.

use k8s_openapi::jiff::Timestamp;

use crate::observed::Observed;
use crate::plan::known::inventory::Inventory;
use crate::plan::known::version::Version;
use crate::plan::permitted::removed_apis;
use crate::plan::steps::assessment::assess;

/// The minor version of the upgrade that is staged. A preview has staged none, so it asks about the next one.
pub fn version_to_check(observed: &Observed, is_preview: bool, now: Timestamp) -> Option<u32> {
    let strategy = &observed.cluster.spec.rollout();
    let is_staged = is_preview || observed.configurations.values().any(|it| it.spec.hold);
    if !is_staged {
        return None;
    }
    let members = assess(&Inventory::of(observed), now).members;
    let running = members
        .iter()
        .filter_map(|it| Version::read(it.kubernetes_version()?));
    let next = running
        .max()
        .filter(|_| is_preview)
        .map(|it| it.minor().1 + 1);
    removed_apis::upgrade(strategy, &members).or(next)
}
