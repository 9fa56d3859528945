//! Tells a new cluster from one whose kubeconfig Secret was deleted.

use k8s_openapi::jiff::Timestamp;
use nico_api::kubernetes_cluster::conditions::{KUBECONFIG_AVAILABLE, NODES_HEALTHY};
use nico_api::reason::ClusterReason;
use nico_api::{NixosConfiguration, condition};
use nico_distribution::{ApiServer, Inspection, LocalEtcd};

use crate::observed::{Observed, OwnedSecret, Workload};
use crate::role::Role;

use super::deletion::role_of;
use super::inventory::UNKNOWN_DISTRIBUTION;
use super::{history, readiness};

/// The state of a workload cluster that has no kubeconfig Secret. If the cluster may have responded before, the rules
/// for an outage apply until the Secret is published again, so that no machine initializes it a second time.
///
/// The result selects the hosts to inspect, and has to be computed again with their inspections.
pub fn without_kubeconfig(observed: &Observed, now: Timestamp) -> Workload {
    let status = history::last_status(observed);
    let nodes = condition::find(&status.conditions, NODES_HEALTHY);
    let was_queried =
        nodes.is_some_and(|it| it.reason != ClusterReason::WaitingForControlPlane.as_str());
    // A restore may leave nothing but old claims and older copies of Secrets. Only the hosts can then tell.
    let created = observed
        .cluster
        .metadata
        .creation_timestamp
        .as_ref()
        .map(|it| it.0);
    let copies = &observed.secrets.copies;
    let has_secrets = !copies.is_empty() || matches!(observed.join_token, OwnedSecret::Ours { .. });
    let mut machines = observed.machines.values();
    let is_restored = copies.values().any(|copy| copy.created < created)
        || has_secrets && machines.any(|it| observed.had_role(it, Role::ControlPlane));
    let is_empty =
        |host: &&Inspection| host.etcd == LocalEtcd::NoData && host.api_server != ApiServer::Ready;
    let empty = observed
        .inspections
        .values()
        .flatten()
        .filter(is_empty)
        .count();
    let has_run = status.etcd.is_some()
        || status
            .distribution
            .iter()
            .any(|it| !is_restored || it == UNKNOWN_DISTRIBUTION);
    let size = observed.cluster.spec.control_plane.size();
    let is_unseen = |it: &NixosConfiguration| {
        let mut inspected = observed.inspections.keys();
        role_of(it) == Role::ControlPlane
            && readiness::has_run(it)
            && !inspected.any(|name| name.as_str() == it.spec.machine_ref.name)
    };
    let may_have_data = empty < size.max(observed.inspections.len())
        || observed.configurations.values().any(is_unseen);
    let may_exist = was_queried && has_run || (was_queried || is_restored) && may_have_data;
    if !may_exist && status.revision.is_none() {
        return Workload::NotQueried;
    }
    let lost =
        condition::find(&status.conditions, KUBECONFIG_AVAILABLE).filter(|it| it.status != "True");
    Workload::Unreachable {
        since: lost.map_or(now, |it| it.last_transition_time.0),
        last_nodes: None,
        is_rejected: false,
        message: "the workload cluster cannot be queried without its kubeconfig".to_owned(),
    }
}
