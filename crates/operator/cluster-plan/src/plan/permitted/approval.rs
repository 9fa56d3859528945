//! Decides which removals wait for a user's approval.
//!
//! While one waits, the cluster acts as if it were paused, and claims no new machine. Any change of the members would
//! be rolled out to every node, and reverting the edit would then be a second rollout.

use kube::ResourceExt;
use nico_api::kubernetes_cluster::PendingRemoval;
use nico_api::labels::APPROVED_REMOVALS;
use nico_api::names::MachineName;

use crate::action::Action;
use crate::observed::Observed;
use crate::role::Role;

use crate::plan::desired::leaving::leaving;
use crate::plan::known::inventory::Inventory;
use crate::plan::known::listing::list;
use crate::plan::known::place::role_of;
use crate::plan::known::readiness::has_run;

use crate::plan::desired::selection;
use crate::plan::desired::selection::Selection;

/// The most volumes of one machine that the status lists.
const MAX_VOLUMES: usize = 100;

/// The machines whose local volumes have to be looked up.
pub(crate) fn removals_to_check(observed: &Observed) -> Vec<MachineName> {
    if !applies(observed) {
        return vec![];
    }
    let inventory = Inventory::of(observed);
    departing(&inventory, &selection::select(&inventory))
}

/// The machines of an adopted cluster are never reset.
fn applies(observed: &Observed) -> bool {
    !observed.cluster.spec.adopted && observed.restore.is_none()
}

/// The role in which a machine runs, unless its reset has begun.
fn running_as(inventory: &Inventory<'_>, name: &MachineName) -> Option<Role> {
    let configuration = inventory.get(name).configuration?;
    (has_run(configuration) && !inventory.observed.is_being_removed(configuration))
        .then(|| role_of(configuration))
}

/// The running machines that are leaving, or for which replacements are about to be claimed.
fn departing(inventory: &Inventory<'_>, selection: &Selection) -> Vec<MachineName> {
    let planes = [&selection.control_plane, &selection.workers];
    let replaced = planes.into_iter().flat_map(|it| it.replaced.clone());
    let leaving = leaving(inventory, selection)
        .into_iter()
        .map(|it| it.machine);
    let departs = |name: &MachineName| {
        running_as(inventory, name)
            .is_some_and(|role| !selection.claims.contains(&(name.clone(), role)))
    };
    leaving.chain(replaced).filter(departs).collect()
}

/// Returns the removals that wait. If there are any, takes the claims of new machines out of the selection.
pub(crate) fn pending(inventory: &Inventory<'_>, selection: &mut Selection) -> Vec<PendingRemoval> {
    if !applies(inventory.observed) {
        return vec![];
    }
    let departing = departing(inventory, selection);
    let approved = inventory.observed.cluster.approved_removals();
    let judge = |name: &MachineName| {
        let role = running_as(inventory, name)?;
        let has_role = |it: &&MachineName| running_as(inventory, it) == Some(role);
        let count = departing.iter().filter(has_role).count();
        let total = inventory.iter().map(|(it, _)| it).filter(has_role).count();
        let volumes = volumes(inventory, name);
        let message = match volumes.len() {
            // A Machine is often deleted by accident, as when its manifest moves.
            0 if inventory.get(name).machine.is_none() => format!("Machine {name} was deleted"),
            0 if count * 2 <= total => return None,
            0 => format!("{count} of {total} {} would leave", role.plural()),
            1 => format!("the local volume {} would be lost", list(&volumes)),
            _ => format!("the local volumes {} would be lost", list(&volumes)),
        };
        let view = inventory.get(name);
        Some(PendingRemoval {
            machine: name.to_string(),
            volumes,
            message,
            ready: view.node.map_or(
                view.is_nodeless && view.machine.is_some_and(nico_api::Machine::responds),
                |it| it.ready,
            ),
        })
    };
    let unapproved = departing
        .iter()
        .filter(|it| !approved.contains(it.as_str()));
    let pending = Vec::from_iter(unapproved.filter_map(judge));
    if !pending.is_empty() {
        selection
            .claims
            .retain(|(name, role)| running_as(inventory, name) == Some(*role));
    }
    pending
}

/// The volumes that the workload cluster and the host report. While either does not respond, those in the last status
/// still count.
fn volumes(inventory: &Inventory<'_>, name: &MachineName) -> Vec<String> {
    let observed = inventory.observed;
    let by_node = observed
        .workload
        .view()
        .and_then(|it| it.local_volumes.as_ref());
    let node = inventory
        .get(name)
        .node
        .map_or(name.as_str(), |it| &it.name);
    let claimed = by_node
        .and_then(|it| it.get(node))
        .map_or(&[][..], Vec::as_slice);
    let host = inventory.inspected(name);
    let paths = host.into_iter().flat_map(|it| &it.volumes);
    let unclaimed = paths.filter(|path| claimed.iter().all(|it| it.path.as_ref() != Some(path)));
    let mut volumes = Vec::from_iter(claimed.iter().map(|it| &it.claim).chain(unclaimed).cloned());
    let mut reported = observed
        .cluster
        .status
        .iter()
        .flat_map(|it| &it.pending_removals);
    if let Some(last) = reported.find(|it| it.machine == name.as_str())
        && (by_node.is_none() || host.is_none())
    {
        volumes.extend(last.volumes.clone());
    }
    volumes.sort();
    volumes.dedup();
    volumes.truncate(MAX_VOLUMES);
    volumes
}

/// Forgets the approvals that are used up or were overtaken by another edit, so that none covers a later mistake.
pub(crate) fn expire(inventory: &Inventory<'_>, selection: &Selection) -> Option<Action> {
    let cluster = &inventory.observed.cluster;
    cluster.annotations().get(APPROVED_REMOVALS)?;
    let mut current = departing(inventory, selection);
    current.extend(selection.kept().flat_map(|it| it.machines.clone()));
    let approved = cluster.approved_removals();
    let taints = inventory.iter().filter_map(|(name, it)| {
        Some(super::taints::declared(
            name,
            it.machine?.spec.node.as_ref()?,
        ))
    });
    let current = current
        .iter()
        .map(ToString::to_string)
        .chain(taints.flatten());
    let kept = Vec::from_iter(current.filter(|it| approved.contains(it.as_str())));
    (kept.len() < approved.len()).then_some(Action::KeepApprovals(kept))
}
