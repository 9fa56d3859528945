//! Decides which commits and systems are compared.

use k8s_openapi::jiff::Timestamp;
use nico_api::comparison::Request;
use nico_api::names::CommitId;

use crate::observed::Observed;
use crate::plan::desired::commits;
use crate::plan::known::inventory::Inventory;
use crate::plan::known::readiness::has_run;
use crate::plan::steps::assessment::assess;

/// The last commit that was compared, and the new one; `None` if the source has not moved.
pub fn commits_to_compare(observed: &Observed) -> Option<(CommitId, CommitId)> {
    let (from, to) = (
        commits::stored(observed)?.latest_commit.parse().ok()?,
        commits::head(observed)?,
    );
    (from != *to).then(|| (from, to.clone()))
}

/// The request for that comparison. Only a machine that has yet to be installed has `fullInstall`.
pub fn comparison(observed: &Observed, now: Timestamp) -> Option<Request> {
    let ((from, to), source) = (commits_to_compare(observed)?, commits::stored(observed)?);
    let inventory = Inventory::of(observed);
    let configurations = assess(&inventory, now)
        .desired
        .into_iter()
        .map(|(name, mut it)| {
            it.spec.reference.clone_from(&source.commit);
            it.spec.full_install &= !inventory.get(&name).configuration.is_some_and(has_run);
            it
        });
    Some(Request {
        configurations: configurations.collect(),
        from,
        to,
        ignored_paths: observed.cluster.spec.ignored_paths.clone(),
    })
}
