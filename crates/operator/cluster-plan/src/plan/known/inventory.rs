//! Indexes the observed state by machine, so that each lookup is done once.

use std::collections::BTreeMap;
use std::sync::{LazyLock, OnceLock};

use nico_api::etcd_restore::Mark;
use nico_api::names::MachineName;
use nico_api::{Machine, MachineOperation, NixosConfiguration};
use nico_distribution::{ApiServer, Distribution, Inspection};

use crate::observed::{Claim, Node, Observed, Workload};
use crate::role::Role;

use super::etcd::Membership;
use super::evidence::Evidence;
use super::facts::Facts;
use super::identity::node_of;
use super::place::role_of;
use super::readiness::{MachineState, machine_state};
use super::{drift, nodeless};

/// The value of `status.distribution` for a cluster that responds, and whose distribution NICO does not know.
pub(crate) const UNKNOWN_DISTRIBUTION: &str = "unknown";

/// The machines that a cluster has claimed or configured.
#[derive(Debug)]
pub struct Inventory<'a> {
    /// The snapshot that the views refer to.
    pub observed: &'a Observed,
    /// The Nodes in the workload cluster's last response; `None` if it has never responded.
    pub nodes: Option<&'a [Node]>,
    /// The distribution on the control plane nodes, if NICO recognizes it.
    pub distribution: Option<Distribution>,
    /// The etcd members, if any are visible.
    pub etcd: Option<Membership>,
    views: BTreeMap<MachineName, MachineView<'a>>,
    /// Derived on first use, because the queries need only the views.
    facts: BTreeMap<MachineName, OnceLock<Facts>>,
}

/// The objects and observations that belong to one machine.
#[derive(Clone, Debug, Default)]
pub struct MachineView<'a> {
    /// The Machine; `None` after it was deleted.
    pub machine: Option<&'a Machine>,
    /// The role for which the cluster has claimed the Machine.
    pub claim: Option<Role>,
    /// The cluster's NixosConfiguration for the machine.
    pub configuration: Option<&'a NixosConfiguration>,
    /// The machine's Node in the workload cluster's last response.
    pub node: Option<&'a Node>,
    /// Whether the machine is a control plane that registers no Node. A Node from an earlier system
    /// may still exist.
    pub is_nodeless: bool,
    /// The state of Kubernetes on the host, or the SSH error. `None` if the host was not inspected.
    pub inspection: Option<&'a Result<Inspection, String>>,
    /// The operations on the machine.
    pub operations: Vec<&'a MachineOperation>,
}

/// Replaces the inspection of a host that a restore keeps out, whose etcd may belong to the old cluster.
static EXCLUDED: LazyLock<Result<Inspection, String>> = LazyLock::new(|| {
    Err("it is kept out of the cluster until it has been emptied after a restore".to_owned())
});

static UNKNOWN: MachineView<'static> = MachineView {
    machine: None,
    claim: None,
    configuration: None,
    node: None,
    is_nodeless: false,
    inspection: None,
    operations: Vec::new(),
};

impl<'a> Inventory<'a> {
    /// Indexes a snapshot by machine.
    pub fn of(observed: &'a Observed) -> Self {
        let nodes = match &observed.workload {
            Workload::NotQueried => None,
            Workload::Reachable(view) => Some(view.nodes.as_slice()),
            Workload::Unreachable { last_nodes, .. } => last_nodes.as_deref(),
        };
        let mut views: BTreeMap<MachineName, MachineView<'a>> = BTreeMap::new();
        for (name, machine) in &observed.machines {
            if let Claim::Ours(role) = observed.claim(machine) {
                views.entry(name.clone()).or_default().claim = Some(role);
            }
        }
        for configuration in observed.configurations.values() {
            if let Ok(name) = configuration.spec.machine_ref.name.parse() {
                let view = views.entry(name).or_default();
                view.configuration.get_or_insert(configuration);
            }
        }
        for (name, view) in &mut views {
            view.machine = observed.machines.get(name).map(AsRef::as_ref);
            view.node = nodes.and_then(|nodes| node_of(observed, nodes, name));
            view.is_nodeless = view.claim != Some(Role::Worker)
                && nodeless::is_nodeless(observed, name, view.node);
            view.inspection = match view.machine.is_some_and(Mark::excludes) {
                true => Some(&EXCLUDED),
                false => observed.inspections.get(name),
            };
            let operations = observed.operations.iter();
            view.operations = operations
                .filter(|operation| operation.spec.machine_ref.name == name.as_str())
                .collect();
        }
        let mut inventory = Self {
            observed,
            nodes,
            distribution: distribution(observed),
            etcd: None,
            facts: views
                .keys()
                .map(|it| (it.clone(), OnceLock::new()))
                .collect(),
            views,
        };
        inventory.etcd = Membership::of(&inventory);
        inventory
    }

    /// The view of a machine; an empty one if the machine does not belong to the cluster.
    pub fn get(&self, name: &MachineName) -> &MachineView<'a> {
        self.views.get(name).unwrap_or(&UNKNOWN)
    }

    /// All machines, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&MachineName, &MachineView<'a>)> {
        self.views.iter()
    }

    /// The machines that the cluster has claimed for a role, by name.
    pub fn claimed(&self, role: Role) -> impl Iterator<Item = (&MachineName, &MachineView<'a>)> {
        self.iter().filter(move |(_, it)| it.claim == Some(role))
    }

    /// Whether any machine of the control plane has a Node.
    pub(crate) fn has_control_plane_nodes(&self) -> bool {
        self.claimed(Role::ControlPlane)
            .any(|(_, it)| it.node.is_some())
    }

    /// The state of a machine's own API server, from the inspection of its host. `nico plan` inspects
    /// no hosts, so in that case the state comes from the operator's last status.
    pub fn api_server(&self, name: &MachineName) -> ApiServer {
        if !self.observed.inspections.is_empty() {
            let view = self.get(name);
            let has_drifted = view.configuration.is_some_and(drift::is_reported);
            return match view.inspected() {
                Some(host) if host.is_empty() && has_drifted && self.distribution.is_some() => {
                    ApiServer::NotReady("Kubernetes is not installed on the host".to_owned())
                }
                Some(host) => host.api_server.clone(),
                None => ApiServer::Unknown,
            };
        }
        let status = self.observed.cluster.status.iter();
        let mut servers = status.flat_map(|status| &status.api_servers);
        match servers.find(|server| server.machine == name.as_str()) {
            None => ApiServer::Unknown,
            Some(server) if server.ready => ApiServer::Ready,
            Some(server) => ApiServer::NotReady(server.message.clone().unwrap_or_default()),
        }
    }

    /// The problem of a machine's controller manager, scheduler or virtual IP, from the same source.
    pub(crate) fn component_problem(&self, name: &MachineName) -> Option<String> {
        if !self.observed.inspections.is_empty() {
            return self.get(name).inspected()?.component_problem.clone();
        }
        let mut servers = self.observed.cluster.status.as_ref()?.api_servers.iter();
        servers
            .find(|it| it.machine == name.as_str())?
            .component_problem
            .clone()
    }

    /// The state of Kubernetes on the host of a control plane node or a worker, if it was inspected.
    pub fn inspected(&self, name: &MachineName) -> Option<&'a Inspection> {
        let of_worker = || self.observed.worker_inspections.get(name);
        self.get(name).inspected().or_else(of_worker)
    }

    /// The facts about a machine.
    pub(crate) fn facts(&self, name: &MachineName) -> Facts {
        let known = self.facts.get(name).and_then(OnceLock::get).copied();
        known.unwrap_or_else(|| {
            let view = self.get(name);
            let role = view.claim.or(view.configuration.map(role_of));
            machine_state(self, name, role.unwrap_or(Role::Worker), None).facts
        })
    }

    /// Derives the facts from a machine's observations, unless that has been done.
    pub(crate) fn derive_facts(&self, machine: &MachineState, evidence: &Evidence) -> Facts {
        let derive = || Facts::of(machine, evidence, self.etcd.as_ref());
        let known = self.facts.get(&machine.machine);
        known.map_or_else(derive, |known| *known.get_or_init(derive))
    }
}

impl<'a> MachineView<'a> {
    /// The state of Kubernetes on the host, if it was inspected successfully.
    pub fn inspected(&self) -> Option<&'a Inspection> {
        self.inspection?.as_ref().ok()
    }

    /// Whether the host and its Node report different values of `/etc/machine-id`. The host may have
    /// been reinstalled, but some hosts get a new ID at every boot, and either value may be outdated.
    pub(crate) fn has_new_machine_id(&self) -> bool {
        let of_host = self.machine.and_then(|it| it.facts().machine_id());
        let of_node = self.node.and_then(|node| node.machine_id.as_deref());
        of_host.is_some() && of_node.is_some() && of_host != of_node
    }
}

/// The cluster's distribution. The distribution in the last status is kept if any host still reports
/// it, or if no host reports one. Otherwise the first distribution that a host reports is used.
fn distribution(observed: &Observed) -> Option<Distribution> {
    let status = observed.cluster.status.as_ref();
    let known = status.and_then(|status| Distribution::parse(status.distribution.as_deref()?));
    let mut detected = observed
        .inspections
        .values()
        .filter_map(|inspection| inspection.as_ref().ok()?.distribution);
    match detected.clone().any(|it| Some(it) == known) {
        true => known,
        false => detected.next().or(known),
    }
}
