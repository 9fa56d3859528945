//! The observed state of the workload cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use k8s_openapi::jiff::Timestamp;
use nico_api::machine::NodeSettings;
use nico_api::node_change::Drain;
use nico_drain::DrainedPod;

use crate::contact::{RECOVERY_GRACE_PERIOD, UNREACHABLE_TIMEOUT};

/// The state of the workload cluster, as its API server reports it.
#[derive(Clone, Debug, PartialEq)]
#[expect(
    clippy::large_enum_variant,
    reason = "a snapshot has one, and it is normally the large variant"
)]
pub enum Workload {
    /// The API server was not queried, because there has never been a kubeconfig.
    NotQueried,
    /// The API server responded.
    Reachable(View),
    /// The request to the API server failed, or the kubeconfig was deleted.
    Unreachable {
        /// The time of the first failed request since the last successful one.
        since: Timestamp,
        /// The Nodes in the last response, if this process has ever received one.
        last_nodes: Option<Vec<Node>>,
        /// Whether a server responded, but rejected the credentials or presented an untrusted certificate.
        is_rejected: bool,
        /// The error message.
        message: String,
    },
}

/// The start of the message about a cluster whose outage has just ended.
pub(crate) const RECOVERED: &str = "the workload cluster became reachable again";

impl Node {
    /// Whether the Node has the taint of a machine that is off.
    pub fn is_out_of_service(&self) -> bool {
        self.settings
            .taints
            .iter()
            .any(|it| it.key == nico_api::labels::OUT_OF_SERVICE)
    }
}

impl Workload {
    /// The current state of the cluster, if it is reachable.
    pub(crate) fn view(&self) -> Option<&View> {
        match self {
            Self::Reachable(view) => Some(view),
            Self::NotQueried | Self::Unreachable { .. } => None,
        }
    }

    /// The reason why the state of the workload cluster is unknown or may be stale. `None` if the
    /// state is reliable, and also while there is no kubeconfig.
    pub(crate) fn uncertainty(&self, now: Timestamp) -> Option<String> {
        match self {
            Self::NotQueried => None,
            Self::Unreachable { message, .. } => Some(message.clone()),
            Self::Reachable(view) => {
                let is_recent =
                    |it: &Timestamp| *it <= now && now.duration_since(*it) < RECOVERY_GRACE_PERIOD;
                if view.clock_jumped_at.iter().any(is_recent) {
                    return Some(
                        "NICO's clock has just been set, so its timers begin again".to_owned(),
                    );
                }
                let since = view.recovered_at.filter(is_recent)?;
                let begun = match since == now {
                    true => "just now".to_owned(),
                    false => format!("at {since:.0}"),
                };
                Some(format!(
                    "{RECOVERED} {begun}, so the status of its Nodes may be stale"
                ))
            }
        }
    }

    /// Whether the cluster is unreachable, and has been since `time` or longer.
    pub(crate) fn was_down(&self, time: Timestamp) -> bool {
        matches!(self, Self::Unreachable { since, .. } if *since <= time)
    }

    /// Whether the cluster has been unreachable for so long that its state is unknown.
    pub(crate) fn is_long_unreachable(&self, now: Timestamp) -> bool {
        match self {
            Self::NotQueried | Self::Reachable(_) => false,
            Self::Unreachable { since, .. } => now.duration_since(*since) >= UNREACHABLE_TIMEOUT,
        }
    }
}

/// The state that was read from the workload cluster's API server.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct View {
    /// The cluster's Nodes.
    pub nodes: Vec<Node>,
    /// The reason why the API server reports that it is not ready; `None` if it is ready.
    pub not_ready: Option<String>,
    /// The etcd members inferred from Nodes and Pods, for hosts that cannot be inspected.
    pub etcd: Etcd,
    /// The `EtcdMember` objects of k0s.
    pub etcd_objects: Vec<EtcdObject>,
    /// The last time an etcd member became a voter, if the cluster reports it.
    pub promoted_at: Option<Timestamp>,
    /// The Pods left to evict from each Node that is being drained, by Node name.
    pub draining: BTreeMap<String, Vec<DrainedPod>>,
    /// The uids of the Pods on those Nodes that `drain.skip` selects.
    pub skipped: BTreeSet<String>,
    /// The PersistentVolumes that have yet to be detached from each Node whose Pods are evicted, by Node name.
    pub attached: BTreeMap<String, BTreeSet<String>>,
    /// The volumes that exist on only one Node, by Node name. Read only while a removal or a deletion depends on them.
    pub local_volumes: Option<BTreeMap<String, Vec<LocalVolume>>>,
    /// The claim of each PersistentVolume that has one, as `NAMESPACE/NAME`. Read together with `local_volumes`.
    pub claimed_volumes: Option<Vec<String>>,
    /// The API's message for each Pod whose last eviction was refused, by the Pod's uid.
    pub refused_evictions: BTreeMap<String, String>,
    /// More about the Pods of the Nodes that are being drained, and about the workloads that drains have disturbed.
    pub pods: super::pods::Pods,
    /// The same for all Nodes, or the error of that request. Only `nico plan` reads them.
    pub all_pods: Option<Box<Result<super::pods::Pods, String>>>,
    /// The uses of APIs that the [next version](crate::plan::queries::version_to_check) removes, each as a clause.
    pub removed_apis: Vec<String>,
    /// The Pods that replace evicted ones, and have not started yet.
    pub starting: Vec<StartingPod>,
    /// The workloads whose Pods a drain has evicted, and that are not known to run again, as `NAMESPACE/NAME`.
    pub displaced: BTreeSet<String>,
    /// The names of the Nodes that have [stopped renewing their Leases](crate::leases).
    pub silent: BTreeSet<String>,
    /// The time at which each Node has last renewed its Lease. Only read during a rollout or a remediation.
    pub renewals: BTreeMap<String, Timestamp>,
    /// The result of each gate by name. Empty unless a change is waiting for the gates.
    pub gates: BTreeMap<String, GateResult>,
    /// The uids of the node password Secrets of k3s or RKE2, by Secret name.
    pub node_passwords: BTreeMap<String, String>,
    /// The time at which the cluster became reachable again after its state had been unknown.
    pub recovered_at: Option<Timestamp>,
    /// The time at which the operator last found that its clock had been set.
    pub clock_jumped_at: Option<Timestamp>,
}

/// A PersistentVolume that exists on only one Node, and is or was in use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocalVolume {
    /// The namespace and name of the volume's claim.
    pub claim: String,
    /// The volume's directory on the host, unless a CSI driver manages it.
    pub path: Option<String>,
}

/// The result of one of `rollout.gates`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GateResult {
    /// The check has passed.
    Open,
    /// The gate's Job has no result yet.
    Running,
    /// The check has failed, with the cause.
    Closed(String),
}

/// A Pod that has a Node but has not started, although its workload was Ready on a Node that was drained.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartingPod {
    /// The namespace and name of the Deployment, StatefulSet or other controller.
    pub workload: String,
    /// The namespace and name of the Pod.
    pub name: String,
    /// The name of the Pod's Node.
    pub node: String,
    /// The kubelet's reason, if it has reported that it cannot start the Pod.
    pub problem: Option<String>,
    /// The operator's time when it first saw the problem, or the Pod if it has none.
    pub since: Timestamp,
}

/// The etcd members that are visible through the workload cluster's API.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Etcd {
    /// No members are visible: the distribution does not expose them, or uses another datastore.
    #[default]
    NotVisible,
    /// The state of each member, by Node name.
    Members(BTreeMap<String, EtcdMember>),
}

/// An `EtcdMember` object of k0s, which outlives its member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EtcdObject {
    /// The object's name.
    pub name: String,
    /// The object's uid.
    pub uid: String,
    /// The ID of the member that the object describes.
    pub member: nico_etcd::MemberId,
}

/// The state of an etcd member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EtcdMember {
    /// A healthy voting member.
    Healthy,
    /// An unhealthy voting member.
    Unhealthy,
    /// Not a voter yet: the member is a learner, or its Node exists but the member is not visible.
    Joining,
}

impl EtcdMember {
    /// Whether the member counts toward the size of the quorum.
    pub fn votes(self) -> bool {
        self != Self::Joining
    }
}

/// A Node of the workload cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Node {
    /// The Node's name.
    pub name: String,
    /// The Node's uid, so that a new Node with the same name is not deleted.
    pub uid: String,
    /// The host names and IP addresses in the Node's status.
    pub addresses: Vec<String>,
    /// Whether the `Ready` condition is `True`.
    pub ready: bool,
    /// The last transition of that condition, by the clock of the workload cluster.
    pub ready_changed: Option<Timestamp>,
    /// The reason why the Node is not Ready.
    pub message: String,
    /// Whether the Node is cordoned.
    pub unschedulable: bool,
    /// Whether a taint keeps ordinary Pods away.
    pub is_tainted: bool,
    /// All labels, annotations and taints.
    pub settings: Arc<NodeSettings>,
    /// The kubelet's version, such as `v1.31.4+k3s1`.
    pub kubelet_version: Option<String>,
    /// Whether the kubelet reports a container runtime.
    pub has_runtime: bool,
    /// The content of `/etc/machine-id`, which changes with each installation.
    pub machine_id: Option<String>,
    /// The kernel's boot ID, which changes with each boot.
    pub boot_id: Option<String>,
    /// The `renewTime` of the kubelet's Lease, by the node's clock. Fetched only while the
    /// cluster is being changed.
    pub lease: Option<Timestamp>,
    /// Whether the Node has been deleted, and only waits for a finalizer.
    pub is_deleted: bool,
    /// The drain that this controller started, if any.
    pub drain: Option<Drain>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{at, reachable};

    #[test]
    fn the_state_is_uncertain_for_a_while_after_the_clock_was_set() {
        let mut workload = reachable(vec![]);
        assert_eq!(workload.uncertainty(at(1001)), None);
        if let Workload::Reachable(view) = &mut workload {
            view.clock_jumped_at = Some(at(1000));
        }
        assert!(workload.uncertainty(at(1001)).unwrap().contains("clock"));
        assert_eq!(workload.uncertainty(at(2000)), None);
    }
}
