//! What runs on the Nodes that are drained, and what depends on it.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::jiff::Timestamp;
use nico_api::kubernetes_cluster::PodController;

/// The Pods of some Nodes, with their workloads.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pods {
    /// The Pods that a drain has to move, by the name of their Node.
    pub residents: BTreeMap<String, Vec<Resident>>,
    /// The state of workloads, by the UID of their controller.
    pub workloads: BTreeMap<String, Replicas>,
    /// The webhooks without which NICO's requests fail, or no Pod can be created.
    pub webhooks: Vec<Webhook>,
    /// The time of the last request to evict a Pod, by its UID.
    pub asked: BTreeMap<String, Timestamp>,
}

/// A Pod that a drain has to move.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Resident {
    /// The Pod's UID.
    pub uid: String,
    /// The Pod as `NAMESPACE/NAME`.
    pub name: String,
    /// Its workload, unless the Pod has no controller or runs to completion.
    pub owner: Option<Owner>,
    /// Whether it is ready, and not terminating.
    pub is_ready: bool,
    /// The end of its grace period, if it is terminating.
    pub ends_at: Option<Timestamp>,
    /// Whether it has come to the Node after the cordon.
    pub is_late: bool,
    /// Whether no other Node can run it now.
    pub is_pinned: bool,
    /// Its claims whose volume only one Node can attach, as `NAMESPACE/NAME`.
    pub exclusive_claims: BTreeSet<String>,
    /// The Job that fails for good if this Pod is evicted, as `NAMESPACE/NAME`.
    pub ends_job: Option<String>,
    /// The [`Webhook`]s that have to admit its replacement. Known only for a Pod that serves a webhook.
    pub admitted_by: BTreeSet<String>,
}

/// The workload of a Pod.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Owner {
    /// The name that users know, as `NAMESPACE/NAME`. For a ReplicaSet it is that of its Deployment.
    pub name: String,
    /// The object that owns the Pod.
    pub controller: PodController,
}

/// The Pods of one controller.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Replicas {
    /// The number that its owner wants, if the kind tells. It is 0 once the controller is deleted.
    pub desired: Option<u32>,
    /// A text that changes when the owner deploys the workload; empty if the controller could not be read.
    pub revision: String,
    /// Whether an evicted Pod would return in another revision, of which no Pod is ready.
    pub is_unproven: bool,
    /// The claims that several of its Pods use, as `NAMESPACE/NAME`.
    pub shared_claims: BTreeSet<String>,
    /// The Pods, without the terminating and the finished ones.
    pub pods: Vec<Replica>,
}

/// One Pod of a workload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replica {
    /// The Pod's name, without its namespace.
    pub name: String,
    /// The name of its Node, once it has one.
    pub node: Option<String>,
    /// Its state.
    pub state: ReplicaState,
}

/// The state of a [`Replica`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplicaState {
    /// It serves.
    Ready,
    /// It serves, but a container has just restarted, and may crash again.
    Restarted,
    /// It has not been ready since this time, and nothing has failed.
    Starting(Timestamp),
    /// A container cannot start or keeps crashing, with the cause.
    Failing(String),
    /// The scheduler finds no Node for it, with its explanation.
    Unschedulable(String),
}

/// An admission webhook that fails closed, and that Pods of the cluster serve.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Webhook {
    /// The webhook's name.
    pub name: String,
    /// The Pods behind its Service, without the terminating ones.
    pub backends: Vec<Backend>,
}

/// A Pod that serves a [`Webhook`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Backend {
    /// The Pod's UID.
    pub uid: String,
    /// The name of its Node.
    pub node: String,
    /// Whether it is ready.
    pub is_ready: bool,
}

impl Pods {
    /// The Pods that a drain of this Node has to move.
    pub fn on(&self, node: &str) -> &[Resident] {
        self.residents.get(node).map_or(&[], Vec::as_slice)
    }

    /// The workload of a Pod, if it was read.
    pub(crate) fn workload_of(&self, pod: &Resident) -> Option<&Replicas> {
        self.workloads.get(&pod.owner.as_ref()?.controller.uid)
    }

    /// Whether a Pod has a volume that another Pod needs, which therefore cannot start on another Node while this one stays.
    pub fn shares_volume(&self, node: &str, pod: &Resident) -> bool {
        let others = self.on(node).iter().filter(|it| it.uid != pod.uid);
        let of_workload = self.workload_of(pod).map(|it| &it.shared_claims);
        let mut needed = others.map(|it| &it.exclusive_claims).chain(of_workload);
        needed.any(|it| !it.is_disjoint(&pod.exclusive_claims))
    }
}

impl Replica {
    /// Whether the Pod gets traffic.
    pub fn serves(&self) -> bool {
        matches!(self.state, ReplicaState::Ready | ReplicaState::Restarted)
    }

    /// Whether the Pod is on this Node.
    pub fn is_on(&self, node: &str) -> bool {
        self.node.as_deref() == Some(node)
    }
}

impl Replicas {
    /// The number of Pods that are ready, and have not just restarted.
    pub fn steady(&self) -> u32 {
        let steady = self
            .pods
            .iter()
            .filter(|it| it.state == ReplicaState::Ready);
        u32::try_from(steady.count()).unwrap_or(u32::MAX)
    }
}
