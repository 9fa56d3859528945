//! Decides which nodes get the Pod tests that follow a join.

use super::Subject;
use crate::observed::Observed;
use crate::observed::components::POD_START;
use crate::plan::known::baseline::is_exempt;
use crate::plan::known::inventory::Inventory;

/// The number of nodes that are tested at once.
const BATCH: usize = 16;

/// The Ready nodes that have not passed yet, apart from those that are `examined` for a change.
pub fn nodes_to_test(observed: &Observed, examined: &[Subject]) -> Vec<Subject> {
    let (cluster, status) = (&observed.cluster, observed.cluster.status.as_ref());
    // A node that restarts would fail the tests of its peers.
    let is_changing = status.is_some_and(|it| {
        it.rollout.iter().any(|it| !it.current.is_empty()) && it.revision.is_some()
    });
    if is_changing || observed.restore.is_some() || is_exempt(POD_START, &cluster.spec.rollout()) {
        return vec![];
    }
    let (inventory, known) = (
        Inventory::of(observed),
        status
            .and_then(|it| it.pod_tests.clone())
            .unwrap_or_default(),
    );
    let mut nodes = Vec::from_iter(inventory.iter().filter(|(name, view)| {
        view.configuration.is_some()
            && view
                .node
                .is_some_and(|it| it.ready && it.has_runtime && it.drain.is_none())
            && known
                .passed
                .binary_search_by(|it| it.as_str().cmp(name.as_str()))
                .is_err()
            && examined.iter().all(|it| it.machine != **name)
    }));
    // Running tests are finished first, and failed ones are repeated last.
    nodes.sort_by_cached_key(|(name, _)| {
        match known.pending.iter().find(|it| it.machine == name.as_str()) {
            Some(test) if test.problems.is_empty() => 0,
            None => 1,
            Some(_) => 2,
        }
    });
    let subjects = nodes
        .into_iter()
        .take(BATCH)
        .map(|it| Subject::of(&inventory, it.0));
    subjects
        .map(|it| Subject {
            is_new: true,
            version: format!("new {}", it.version),
            ..it
        })
        .collect()
}
