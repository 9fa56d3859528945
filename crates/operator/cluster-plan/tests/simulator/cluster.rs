//! A cluster, its objects, and its Nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use kube::ResourceExt;
use nico_api::names::MachineName;
use nico_api::{KubernetesCluster, NixosConfiguration};
use nico_cluster_plan::observed::{Drain, DrainedPod, KubeconfigState, Node, Rival};
use nico_cluster_plan::role::Role;
use serde_json::json;

use crate::etcd::Etcd;
use crate::events::{Choice, Shape};
use crate::invariants::Decision;
use crate::operator::Operator;
use crate::secrets::Token;
use crate::world::at;

/// A cluster, its objects, and its Nodes.
pub(crate) struct Cluster {
    pub(crate) object: KubernetesCluster,
    pub(crate) shape: Shape,
    pub(crate) configurations: BTreeMap<String, NixosConfiguration>,
    /// Those that ever worked on their machines, with their roles, whatever their status says. The machines go
    /// on when nobody has a configuration for them any more.
    pub(crate) worked: BTreeMap<String, (MachineName, Role)>,
    /// Those whose owner is no more.
    pub(crate) orphans: BTreeSet<String>,
    /// The uids that it had before it was restored.
    pub(crate) past_uids: Vec<String>,
    pub(crate) token: Token,
    pub(crate) kubeconfig: KubeconfigState,
    pub(crate) nodes: BTreeMap<MachineName, NodeObject>,
    /// Number of the commit at the head of its branch.
    pub(crate) head: usize,
    pub(crate) operator: Operator,
    pub(crate) is_gone: bool,
    pub(crate) etcd: Etcd,
    /// The plan that last asked for a disruption of each machine.
    pub(crate) decisions: BTreeMap<MachineName, Rc<Decision>>,
    /// Since when its API answers, while it does.
    pub(crate) answers_since: Option<i64>,
    /// Nodes that went before the cluster answered again, and are Ready there all the same.
    pub(crate) unnoticed: BTreeSet<MachineName>,
}

/// A Node as its API server has it.
#[derive(Clone, Debug, Default)]
pub(crate) struct NodeObject {
    /// What it said last, which need not be true.
    pub(crate) says_ready: bool,
    /// `renewTime` of its Lease.
    pub(crate) renewed_at: i64,
    pub(crate) is_tainted: bool,
    pub(crate) unschedulable: bool,
    pub(crate) is_cordoned_by_a_person: bool,
    pub(crate) drain: Option<Drain>,
    pub(crate) has_pod: bool,
    pub(crate) is_held_by_budget: bool,
    pub(crate) minor: Option<u32>,
    /// The system that was on the disk of its machine when it registered.
    pub(crate) installation: usize,
    /// A person deleted its Machine, and the cluster has not claimed it since.
    pub(crate) lost_its_machine: bool,
}

impl Cluster {
    pub(crate) fn new(number: usize, shape: &Shape, now: i64) -> Self {
        let selector = Choice::Every.selector();
        let object = json!({
            "apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster",
            "metadata": {"name": format!("c-{number}"), "namespace": "default",
                "uid": format!("uid-{number}"), "generation": 1,
                "creationTimestamp": at(now + i64::try_from(number).unwrap())},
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
            nodes: BTreeMap::new(),
            head: 0,
            operator: Operator::default(),
            is_gone: false,
            etcd: Etcd::default(),
            decisions: BTreeMap::new(),
            answers_since: None,
            unnoticed: BTreeSet::new(),
        }
    }

    pub(crate) fn is_deleted(&self) -> bool {
        self.object.metadata.deletion_timestamp.is_some()
    }

    /// Whether an operator ever got an answer from its API.
    pub(crate) fn has_answered(&self) -> bool {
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

    /// The machines on which a configuration ever worked, with their roles.
    pub(crate) fn joined(&self) -> impl Iterator<Item = (MachineName, Role)> {
        self.worked.values().cloned()
    }

    /// Whether every machine that has a configuration is in it, as its Nodes say.
    pub(crate) fn has_formed(&self) -> bool {
        let mut joined = self.joined();
        self.configurations.len() == self.worked.len()
            && joined.all(|(machine, _)| self.nodes.contains_key(&machine))
    }

    /// The management cluster is lost, and its objects are made again from a backup: nobody has a status,
    /// and nothing has an owner that exists. Kubernetes deletes the configurations if they name one.
    pub(crate) fn restore(&mut self, with_owners: bool) {
        let uid = self.object.uid().unwrap();
        self.object.metadata.uid = Some(format!("{uid}+"));
        self.past_uids.push(uid);
        self.object.status = None;
        self.operator = Operator::default();
        for configuration in self.configurations.values_mut() {
            configuration.status = None;
        }
        self.orphans = self.configurations.keys().cloned().collect();
        // What was about to be removed is remembered by nobody.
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

    /// Whether the status says that it is not sure how the cluster is.
    pub(crate) fn was_in_doubt(&self) -> bool {
        let status = self.object.status.iter();
        status
            .flat_map(|status| &status.conditions)
            .any(|condition| condition.reason == "ClusterUnreachable")
    }

    pub(crate) fn as_rival(&self) -> Rival {
        Rival {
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
    pub(crate) fn shown(&self, name: &MachineName, with_lease: bool) -> Node {
        Node {
            name: name.to_string(),
            uid: format!("uid-of-{name}"),
            addresses: vec![],
            ready: self.says_ready,
            message: "kubelet is silent".to_owned(),
            unschedulable: self.unschedulable,
            repels_pods: self.is_tainted,
            kubelet_version: self.minor.map(|minor| format!("v1.{minor}.0")),
            machine_id: Some(self.installation.to_string()),
            lease: with_lease.then(|| at(self.renewed_at)),
            is_deleted: false,
            drain: self.drain.clone(),
        }
    }

    pub(crate) fn pods(&self) -> Vec<DrainedPod> {
        let pod = DrainedPod {
            namespace: "default".to_owned(),
            name: "pod".to_owned(),
            uid: "uid".to_owned(),
            is_leaving: false,
            has_empty_dir: false,
            has_controller: true,
            held_by: self.is_held_by_budget.then(|| "budget".to_owned()),
        };
        self.has_pod.then_some(pod).into_iter().collect()
    }
}
