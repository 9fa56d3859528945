//! Chooses another API server while NICO restarts the one that the kubeconfig names.

use nico_api::names::MachineName;
use nico_api::node_change::NodeChange;
use nico_distribution::ApiServer;

use crate::observed::Observed;
use crate::plan::known::disruptive_operation::Operation;
use crate::plan::known::inventory::Inventory;
use crate::plan::known::readiness::is_applied;

/// The address to use instead of `address`. Once the restarted API server is ready on its host, NICO has to reach it, so
/// that a commit which closes its port fails the health check.
pub fn substitute_api_server<'a>(observed: &'a Observed, address: &str) -> Option<&'a str> {
    let address_of = |name: &MachineName| observed.machines.get(name)?.address();
    let own = observed
        .inspections
        .keys()
        .find(|it| address_of(it) == Some(address))?;
    let inventory = Inventory::of(observed);
    let (view, is_ready) = (inventory.get(own), |name| {
        inventory.api_server(name) == ApiServer::Ready
    });
    let update = view
        .configuration
        .filter(|it| NodeChange::of(it).changing_since.is_some() && !it.spec.hold);
    let restarts = view.operations.iter().copied().filter_map(Operation::of);
    let restarts = restarts.filter(|it| it.is_approved() && !it.record.health_check.has_passed());
    let mut ends = restarts
        .map(|it| it.finished_at.is_some())
        .chain(update.map(is_applied));
    if !ends.any(|has_ended| !has_ended || !is_ready(own)) {
        return None;
    }
    let voters = inventory
        .etcd
        .iter()
        .flat_map(|it| &it.peers)
        .filter(|it| it.votes());
    let mut machines = voters.filter_map(|it| it.machine.as_ref());
    address_of(machines.find(|it| *it != own && is_ready(it))?)
}
