//! A cluster, its objects, and its Nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use kube::ResourceExt;
use nico_api::machine::NodeSettings;
use nico_api::names::MachineName;
use nico_api::node_change::Drain;
use nico_api::{EtcdBackup, KubernetesCluster, Machine, NixosConfiguration};
use nico_cluster_plan::observed::{KubeconfigState, Node, OtherCluster};
use nico_cluster_plan::plan::rollback;
use nico_cluster_plan::role::Role;
use nico_drain::DrainedPod;
use serde_json::json;

use crate::commits;
use crate::etcd::Etcd;
use crate::events::{Choice, Shape};
use crate::invariants::Decision;
use crate::operator::Operator;
use crate::secrets::Token;
use crate::world::at;
use crate::world::identity::Loss;
use crate::world::workloads::Workloads;

/// A cluster, its objects, and its Nodes.
pub(crate) struct Cluster {
    pub(crate) object: KubernetesCluster,
    pub(crate) shape: Shape,
    pub(crate) configurations: BTreeMap<String, NixosConfiguration>,
    /// The machine and role of each configuration that has ever been applied, regardless of its status.
    /// These machines keep running even if their configuration is lost.
    pub(crate) worked: BTreeMap<String, (MachineName, Role)>,
    /// The configurations whose owner uid no longer exists.
    pub(crate) orphans: BTreeSet<String>,
    /// The uids that the cluster had before it was restored.
    pub(crate) past_uids: Vec<String>,
    pub(crate) token: Token,
    pub(crate) kubeconfig: KubeconfigState,
    /// Whether the operator does not find `kubeconfig`, because a user has deleted its Secret.
    pub(crate) is_kubeconfig_deleted: bool,
    /// The CA that the hosts have.
    pub(crate) ca: &'static str,
    /// Set while that CA is not the one in `kubeconfig`.
    pub(crate) loss: Option<Loss>,
    pub(crate) nodes: BTreeMap<MachineName, NodeObject>,
    pub(crate) workloads: Workloads,
    /// The number of the commit at the head of the cluster's branch.
    pub(crate) head: usize,
    /// The number of commits so far that changed no system.
    pub(crate) unrelated: usize,
    pub(crate) backup: Option<EtcdBackup>,
    /// The version of etcd's data. Each minor version of Kubernetes has an etcd of its own.
    pub(crate) etcd_minor: Option<u32>,
    /// The machines that were healthy before and after their update in the current rollout.
    pub(crate) passed: BTreeSet<MachineName>,
    /// The systems that machines ran before an update whose rollout another one has superseded.
    pub(crate) before_superseded: BTreeMap<MachineName, usize>,
    /// Whether the faults have stopped, and the user has not pushed a fix since.
    pub(crate) may_get_fix: bool,
    pub(crate) operator: Operator,
    pub(crate) is_gone: bool,
    /// Whether the operator cannot reach the endpoint, whatever the state of the cluster.
    pub(crate) is_partitioned: bool,
    /// Whether something other than a node keeps the gate closed.
    pub(crate) is_degraded: bool,
    pub(crate) etcd: Etcd,
    /// The member ID in each `EtcdMember` object of k0s.
    pub(crate) etcd_objects: BTreeMap<MachineName, u64>,
    /// The plan that last requested a disruption of each machine.
    pub(crate) decisions: BTreeMap<MachineName, Rc<Decision>>,
    /// The time since which the API has been reachable; `None` during an outage.
    pub(crate) reachable_since: Option<i64>,
    /// The Nodes that went down during an API outage and are still reported as Ready.
    pub(crate) unnoticed: BTreeSet<MachineName>,
}

/// The key of kubeadm's taint.
pub(crate) const CONTROL_PLANE: &str = "node-role.kubernetes.io/control-plane";

/// A Node object in the workload cluster.
#[derive(Clone, Debug, Default)]
pub(crate) struct NodeObject {
    /// The Node's `Ready` condition, which may be stale or wrong.
    pub(crate) reports_ready: bool,
    /// The `renewTime` of the Node's Lease.
    pub(crate) renewed_at: i64,
    pub(crate) settings: Arc<NodeSettings>,
    pub(crate) unschedulable: bool,
    pub(crate) is_cordoned_by_user: bool,
    pub(crate) drain: Option<Drain>,
    pub(crate) has_pod: bool,
    pub(crate) is_blocked_by_budget: bool,
    pub(crate) minor: Option<u32>,
    /// The installation that was on the machine's disk when the Node registered.
    pub(crate) installation: usize,
    /// The `/etc/machine-id` that the kubelet last reported.
    pub(crate) machine_id: usize,
    pub(crate) boot_id: String,
    /// Whether a user has deleted the Node's Machine, and the cluster has not claimed it since.
    pub(crate) lost_its_machine: bool,
}

impl Cluster {
    /// The systems that the cluster should run: those at the head of its branch, unless they were rolled back.
    pub(crate) fn desired_systems(&self) -> usize {
        let pin = rollback::requested(&self.object)
            .filter(|pin| commits::systems(&pin.instead_of) == self.head);
        pin.map_or(self.head, |pin| commits::systems(&pin.commit))
    }

    pub(crate) fn spares_harmless_changes(&self) -> bool {
        self.object
            .spec
            .rollout
            .iter()
            .any(|it| it.harmless_changes.is_some())
    }

    /// Whether a machine is in the group that goes first.
    pub(crate) fn is_canary(&self, machine: Option<&Arc<Machine>>) -> bool {
        self.object
            .spec
            .rollout
            .iter()
            .any(|it| !it.worker_groups.is_empty())
            && machine.is_some_and(|it| it.label("number") == Some("even"))
    }

    /// The number of workers that may be down at once, among the canaries or among the others.
    pub(crate) fn budget(&self, is_canary: bool) -> usize {
        if is_canary && self.limits_canaries() {
            1
        } else {
            self.shape.budget
        }
    }

    pub(crate) fn limits_canaries(&self) -> bool {
        self.object
            .spec
            .rollout
            .iter()
            .flat_map(|it| &it.worker_groups)
            .any(|it| it.max_unavailable.is_some())
    }

    /// Does what `nico rollback` does, if there is a commit to return to.
    pub(crate) fn roll_back(&mut self, allow_downgrade: bool) {
        if let Ok(mut proposal) = rollback::propose(&self.object, None) {
            proposal.rollback.allow_downgrade = allow_downgrade;
            let pin = serde_json::to_string(&proposal.rollback).unwrap();
            let annotations = self.object.annotations_mut();
            annotations.insert(nico_api::labels::ROLLBACK.to_owned(), pin);
        }
    }

    pub(crate) fn new(number: usize, shape: &Shape, now: i64) -> Self {
        let selector = Choice::Every.selector();
        let object = json!({
            "apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster",
            "metadata": {"name": format!("c-{number}"), "namespace": "default",
                "uid": format!("uid-{number}"), "generation": 1,
                "creationTimestamp": at(now - 10 + i64::try_from(number).unwrap())},
            "spec": {
                "controlPlane": {"machineSelector": selector, "count": shape.control_planes},
                "dataPlane": {"machineSelector": selector, "count": shape.workers},
                "rollout": {
                    "maxUnavailableWorkers": shape.budget,
                    "drain": {"enabled": shape.drains},
                    "onFailure": if shape.rolls_back { "RollBackNode" } else { "Stop" },
                },
            },
        });
        Self {
            object: serde_json::from_value(object).unwrap(),
            shape: shape.clone(),
            configurations: BTreeMap::new(),
            worked: BTreeMap::new(),
            orphans: BTreeSet::new(),
            past_uids: vec![],
            token: Token::new(&format!("c-{number}")),
            kubeconfig: KubeconfigState::Missing(None),
            is_kubeconfig_deleted: false,
            ca: "ca",
            loss: None,
            nodes: BTreeMap::new(),
            workloads: Workloads::default(),
            head: 0,
            unrelated: 0,
            backup: None,
            etcd_minor: None,
            passed: BTreeSet::new(),
            before_superseded: BTreeMap::new(),
            may_get_fix: false,
            operator: Operator::default(),
            is_gone: false,
            is_partitioned: false,
            is_degraded: false,
            etcd: Etcd::of_cluster(number),
            etcd_objects: BTreeMap::new(),
            decisions: BTreeMap::new(),
            reachable_since: None,
            unnoticed: BTreeSet::new(),
        }
    }

    pub(crate) fn is_deleted(&self) -> bool {
        self.object.metadata.deletion_timestamp.is_some()
    }

    /// Whether an operator has ever reached the cluster's API.
    pub(crate) fn has_responded(&self) -> bool {
        matches!(self.kubeconfig, KubeconfigState::Published(_))
    }

    /// Whether the last status names a machine as part of the cluster.
    pub(crate) fn selects(&self, machine: &MachineName) -> bool {
        self.object.status.as_ref().is_some_and(|status| {
            let control_planes = status.selected_control_plane_machines.iter();
            let mut selected = control_planes.chain(&status.selected_data_plane_machines);
            selected.any(|name| name == machine.as_str())
        })
    }

    pub(crate) fn configuration_of(&self, machine: &MachineName) -> Option<&NixosConfiguration> {
        let mut configurations = self.configurations.values();
        configurations.find(|it| it.spec.machine_ref.name == machine.as_str())
    }

    /// The machines on which a configuration has ever been applied, with their roles.
    pub(crate) fn joined(&self) -> impl Iterator<Item = (MachineName, Role)> {
        self.worked.values().cloned()
    }

    /// Whether every machine with a configuration has joined, and has a Node or an `EtcdMember`.
    pub(crate) fn has_formed(&self) -> bool {
        let mut joined = self.joined();
        self.configurations.len() == self.worked.len()
            && joined
                .all(|(it, _)| self.nodes.contains_key(&it) || self.etcd_objects.contains_key(&it))
    }

    /// Restores the cluster's objects from a backup: all statuses are lost, and the cluster gets a new uid.
    /// If the backup has owner references, Kubernetes garbage-collects the configurations.
    pub(crate) fn restore(&mut self, with_owners: bool) {
        let uid = self.object.uid().unwrap();
        self.object.metadata.uid = Some(format!("{uid}+"));
        self.past_uids.push(uid);
        self.object.status = None;
        self.is_kubeconfig_deleted = false;
        self.operator = Operator::default();
        for configuration in self.configurations.values_mut() {
            configuration.status = None;
            configuration.metadata.deletion_timestamp = None;
            // An approval names the old uid.
            configuration
                .annotations_mut()
                .remove(nico_api::labels::REMOVAL_APPROVED);
        }
        self.orphans = self.configurations.keys().cloned().collect();
        // After the restore, NICO has no record of the machines that were about to be removed.
        let configurations = self.configurations.values();
        let machines = configurations.map(|it| it.spec.machine_ref.name.clone());
        let machines: BTreeSet<String> = machines.collect();
        for (machine, node) in &mut self.nodes {
            node.lost_its_machine |= with_owners || !machines.contains(machine.as_str());
        }
        for (machine, member) in &mut self.etcd.members {
            member.lost_its_machine |= with_owners || !machines.contains(machine.as_str());
        }
        if with_owners {
            self.configurations.clear();
            self.orphans.clear();
        }
    }

    /// Whether the status reports the state of the workload cluster as unknown.
    pub(crate) fn was_uncertain(&self) -> bool {
        let status = self.object.status.iter();
        status
            .flat_map(|status| &status.conditions)
            .any(|condition| condition.reason == "ClusterUnreachable")
    }

    pub(crate) fn as_other_cluster(&self) -> OtherCluster {
        OtherCluster {
            name: self.object.name_any(),
            uid: self.object.uid().unwrap(),
            created: self.object.metadata.creation_timestamp.as_ref().unwrap().0,
            control_plane: self.object.spec.control_plane.clone(),
            data_plane: self.object.spec.data_plane(),
            started: self
                .object
                .status
                .as_ref()
                .is_some_and(|status| !status.applied_machines.is_empty()),
        }
    }
}

impl NodeObject {
    /// Whether the Node keeps ordinary Pods away, as kubeadm's control plane nodes do.
    pub(crate) fn is_reserved(&self) -> bool {
        self.settings
            .taints
            .iter()
            .any(|it| it.key == CONTROL_PLANE)
    }

    pub(crate) fn observed(&self, name: &MachineName, with_lease: bool) -> Node {
        Node {
            has_runtime: true,
            name: name.to_string(),
            uid: format!("uid-of-{name}"),
            addresses: vec![],
            ready: self.reports_ready,
            ready_changed: None,
            message: "kubelet stopped posting status".to_owned(),
            unschedulable: self.unschedulable,
            is_tainted: self.is_reserved(),
            settings: self.settings.clone(),
            kubelet_version: self.minor.map(|minor| format!("v1.{minor}.0")),
            machine_id: Some(self.machine_id.to_string()),
            boot_id: Some(self.boot_id.clone()),
            lease: with_lease.then(|| at(self.renewed_at)),
            is_deleted: false,
            drain: self.drain.clone(),
        }
    }

    pub(crate) fn pods(&self, node: &MachineName) -> Vec<DrainedPod> {
        let pod = DrainedPod {
            namespace: "default".to_owned(),
            name: "pod".to_owned(),
            uid: format!("pod-on-{node}"),
            is_leaving: false,
            has_empty_dir: false,
            has_controller: true,
            held_by: self.is_blocked_by_budget.then(|| "budget".to_owned()),
        };
        self.has_pod.then_some(pod).into_iter().collect()
    }
}
