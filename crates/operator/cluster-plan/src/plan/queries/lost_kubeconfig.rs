//! Tells a new cluster from one whose kubeconfig Secret was deleted.

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::kubernetes_cluster::KubernetesClusterStatus;
use nico_api::kubernetes_cluster::conditions::{KUBECONFIG_AVAILABLE, NODES_HEALTHY};
use nico_api::labels::RESTORED;
use nico_api::reason::ClusterReason;
use nico_api::{NixosConfiguration, condition};
use nico_distribution::{ApiServer, Inspection, LocalEtcd};

use crate::observed::{Observed, Workload};
use crate::role::Role;

use crate::plan::desired::takeover;
use crate::plan::known::inventory::UNKNOWN_DISTRIBUTION;
use crate::plan::known::place::role_of;
use crate::plan::known::{history, readiness};

/// The state of a workload cluster that has no kubeconfig Secret. If the cluster may have responded before, the rules
/// for an outage apply until the Secret is published again, so that no machine initializes it a second time.
///
/// The result selects the hosts to inspect, and has to be computed again with their inspections.
pub fn without_kubeconfig(observed: &Observed, now: Timestamp) -> Workload {
    let status = history::last_status(observed);
    if !may_exist(observed, &status) {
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

fn may_exist(observed: &Observed, status: &KubernetesClusterStatus) -> bool {
    if status.revision.is_some() {
        return true;
    }
    let nodes = condition::find(&status.conditions, NODES_HEALTHY);
    let was_queried =
        nodes.is_some_and(|it| it.reason != ClusterReason::WaitingForControlPlane.as_str());
    let is_restored = is_restored(observed);
    // After a restore, NICO may have recognized the distribution on hosts that never formed a cluster.
    let distribution = status.distribution.as_ref();
    let has_run = status.etcd.is_some()
        || distribution.is_some_and(|it| !is_restored || it == UNKNOWN_DISTRIBUTION);
    match was_queried {
        true => has_run || may_have_data(observed),
        false => is_restored && may_have_data(observed),
    }
}

/// A restore may leave nothing but old claims, configurations or copies of Secrets. A new server has only the hosts.
fn is_restored(observed: &Observed) -> bool {
    let created = observed.cluster.creation_timestamp().map(|it| it.0);
    let mut copies = observed.secrets.copies.values();
    let mut machines = observed.machines.values();
    copies.any(|copy| copy.created < created)
        || takeover::has_own_hosts(observed)
        || machines.any(|it| {
            observed.had_role(it, Role::ControlPlane) || observed.had_role(it, Role::Worker)
        })
        || !observed.orphans.is_empty()
        || observed
            .configurations
            .values()
            .any(|it| it.annotations().contains_key(RESTORED))
}

/// False only if every control plane host has been inspected, and has neither etcd data nor a working API server.
fn may_have_data(observed: &Observed) -> bool {
    let inspections = &observed.inspections;
    let is_empty =
        |host: &&Inspection| host.etcd == LocalEtcd::NoData && host.api_server != ApiServer::Ready;
    let empty = inspections.values().flatten().filter(is_empty).count();
    let is_unseen = |it: &NixosConfiguration| {
        let mut inspected = inspections.keys();
        role_of(it) == Role::ControlPlane
            && readiness::has_run(it)
            && !inspected.any(|name| name.as_str() == it.spec.machine_ref.name)
    };
    let size = observed.cluster.spec.control_plane.size();
    empty < size.max(inspections.len())
        || observed.configurations.values().any(is_unseen)
        || has_forgotten_control_plane(observed)
}

/// Whether workers were running before a restore, although no control plane node that NICO knows of ever has.
fn has_forgotten_control_plane(observed: &Observed) -> bool {
    let of_role = |role| {
        observed
            .configurations
            .values()
            .filter(move |it| role_of(it) == role)
    };
    of_role(Role::Worker).any(|it| it.annotations().contains_key(RESTORED))
        && !of_role(Role::ControlPlane).any(readiness::has_run)
}
