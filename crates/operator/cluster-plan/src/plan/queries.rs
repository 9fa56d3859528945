//! Decides which queries to send to the workload cluster and the hosts, from the state in the
//! management cluster.
//!
//! The controller runs the queries and adds the results to the snapshot; it makes no decisions itself.

mod comparison;
mod kubeconfig;
mod lost_kubeconfig;
mod pod_tests;
mod substitute;
mod upgrade;

use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::kubernetes_cluster::{BlockerStatus, Change};
use nico_api::names::MachineName;
use nico_api::node_change::NodeChange;
use nico_api::node_change::health_check::Effect;
use nico_api::reason::{BlockerClass, BlockerReason};
use nico_api::{Machine, MachineOperation, NixosConfiguration, labels};
use nico_distribution::{Distribution, Inspection};

use super::known::place::role_of;
use crate::observed::{Claim, Node, Observed, Workload};
use crate::role::Role;

use super::desired::leaving::leaving;
use super::desired::{restart, selection};
use super::known::disruptive_operation::Operation;
use super::known::inventory::{Inventory, MachineView};
use super::known::join::is_join;
use super::known::readiness::ConfigurationState;
use super::known::version::Version;
use super::known::{nodeless, readiness};
use super::permitted::approval::removals_to_check;

pub use super::desired::adoption::configurations_to_evaluate;
pub use super::desired::takeover::hosts_to_survey;
pub use super::steps::stop::stop_awaits_backup;
pub use comparison::{commits_to_compare, comparison};
pub use kubeconfig::{
    KubeconfigQuery, first_kubeconfig, kubeconfig_sources, replacement_kubeconfig,
};
pub use lost_kubeconfig::without_kubeconfig;
pub use pod_tests::nodes_to_test;
pub use substitute::substitute_api_server;
pub use upgrade::version_to_check;

/// Whether an update, join, removal, restart or disruptive operation is pending or in progress. If so, the controller
/// reads Pods and etcd members from the workload cluster in addition to its Nodes.
pub fn is_rollout_in_progress(observed: &Observed, now: Timestamp) -> bool {
    let changes = |configuration: &NixosConfiguration| {
        configuration.spec.hold || {
            let record = NodeChange::of(configuration);
            record.changing_since.is_some() || record.has_records()
        }
    };
    let inventory = Inventory::of(observed);
    let selection = selection::select(&inventory);
    let is_to_join = |machine: &MachineName| {
        let status = inventory.get(machine).configuration;
        let status = status.and_then(|configuration| configuration.status.as_ref());
        status.is_none_or(|status| status.applied_commit.is_none())
    };
    let mut blockers = observed.cluster.status.iter().flat_map(|it| &it.blockers);
    observed.configurations.values().any(changes)
        || observed.cluster.spec.remediation.is_some()
            && observed
                .cluster
                .status
                .iter()
                .any(|it| !it.unhealthy_nodes.is_empty())
        || blockers.any(|it| it.change == Change::Taint)
        || (observed.cluster.status.iter()).any(|it| !it.disturbed_workloads.is_empty())
        || (observed.inspections.values().flatten()).any(|host| host.needs_join)
        || selection.control_plane.members.iter().any(is_to_join)
        || selection.workers.members.iter().any(is_to_join)
        || !leaving(&inventory, &selection).is_empty()
        || !restart::needs(&inventory, now).is_empty()
        || inventory
            .iter()
            .any(|(_, view)| view.operations.iter().copied().any(is_open))
}

/// The hosts with encrypted disks, while a change may reboot one of them.
pub fn unlocks_to_test(observed: &Observed, now: Timestamp) -> Vec<MachineName> {
    let is_tested = |name: &&MachineName| {
        let machine = &observed.machines[*name];
        machine.facts().has_encrypted_disks()
            && machine.is_discoverable()
            && observed.configuration_of(name).is_some()
    };
    let hosts = Vec::from_iter(observed.machines.keys().filter(is_tested).cloned());
    match hosts.is_empty() || is_rollout_in_progress(observed, now) {
        true => hosts,
        false => vec![],
    }
}

/// Whether a deletion depends on the cluster's volumes, or a machine is leaving or no longer matches its selector.
pub fn needs_volumes(observed: &Observed) -> bool {
    if observed.cluster.metadata.deletion_timestamp.is_some() {
        return super::steps::deletion::is_conditional(observed);
    }
    let inventory = Inventory::of(observed);
    let selection = selection::select(&inventory);
    let planes = [&selection.control_plane, &selection.workers];
    planes
        .iter()
        .any(|it| !it.kept.is_empty() || !it.replaced.is_empty())
        || !leaving(&inventory, &selection).is_empty()
}

/// Whether an operation is not finished, or its node has not passed the health check yet.
fn is_open(operation: &MachineOperation) -> bool {
    Operation::of(operation).is_some_and(|operation| {
        operation.finished_at.is_none()
            || operation.is_approved() && !operation.record.health_check.has_passed()
            || operation.awaits_gates()
    })
}

pub(super) fn is_for_gate(blocker: &BlockerStatus) -> bool {
    let reasons = [BlockerReason::GateCheck, BlockerReason::GateClosed];
    reasons.iter().any(|it| blocker.reason == it.as_str())
}

/// The round in which the gates are checked; `None` unless a change waits for them. The round changes before and
/// after each disruption, so that an earlier Job does not count.
pub fn gate_round(observed: &Observed) -> Option<String> {
    let mut blockers = observed.cluster.status.iter().flat_map(|it| &it.blockers);
    blockers.find(|it| is_for_gate(it) && observed.other_server().is_none())?;
    let configurations = observed.configurations.values().map(|it| {
        let check = NodeChange::without_previous(it).health_check;
        (
            it.uid(),
            it.metadata.generation,
            check.gates.and_then(|it| it.began),
        )
    });
    let inventory = Inventory::of(observed);
    let own = inventory
        .iter()
        .filter(|(_, view)| view.configuration.is_some());
    let operations =
        own.flat_map(|(_, view)| view.operations.iter().copied().filter_map(Operation::of));
    let operations = operations.map(|it| {
        (
            it.uid,
            it.finished_at,
            it.record.health_check.gates.and_then(|it| it.began),
        )
    });
    let request = observed.cluster.annotations().get(labels::RECONCILE_AT);
    Some(format!(
        "{request:?} {:?} {:?}",
        Vec::from_iter(configurations),
        Vec::from_iter(operations)
    ))
}

/// The hosts on which to check the API server and etcd: the control plane nodes, and any other
/// machine that has an etcd member. Empty until the first control plane node has been configured.
pub fn hosts_to_inspect(observed: &Observed) -> Vec<MachineName> {
    let is_running = |configuration: &NixosConfiguration| {
        role_of(configuration) == Role::ControlPlane && readiness::has_run(configuration)
    };
    let exists = observed.cluster.spec.adopted || observed.has_responded();
    if !exists && !observed.configurations.values().any(is_running) {
        return vec![];
    }
    let etcd = observed.cluster.status.iter().flat_map(|it| &it.etcd);
    let members = etcd.flat_map(|etcd| &etcd.members);
    let with_member: Vec<&str> = members.filter_map(|it| it.machine.as_deref()).collect();
    let is_inspected = |(name, machine): &(&MachineName, &Arc<Machine>)| {
        let has_member = with_member.contains(&name.as_str());
        match observed.claim(machine) {
            Claim::Ours(role) => role == Role::ControlPlane || has_member,
            // After a restore, or when a Machine is recreated, the claim is lost but the host keeps running.
            Claim::None => {
                (observed.configuration_of(name)).is_some_and(|it| is_running(it) || has_member)
            }
            Claim::Other { .. } => false,
        }
    };
    let machines = observed.machines.iter().filter(is_inspected);
    machines.map(|(name, _)| name.clone()).collect()
}

/// The workers on which to check Kubernetes, given the response of the workload cluster: those that may
/// have been reinstalled, may need credentials to join, wait for their adoption, are down after their update, or may lose
/// volumes, and during a long outage or a start those that wait for an update or have just had one. During a start without an
/// API, only an inspection shows that a worker has booted.
pub fn workers_to_inspect(observed: &Observed, now: Timestamp) -> Vec<MachineName> {
    let inventory = Inventory::of(observed);
    let is_unreachable = matches!(observed.workload, Workload::Unreachable { .. });
    let is_outage = observed.has_stale_nodes(now);
    let is_starting = observed
        .cluster
        .stop()
        .is_some_and(|it| it.started_at.is_some());
    let has_hooks = (observed.inspections.values().flatten()).any(|it| it.has_hooks);
    let joins_by_itself = matches!(
        inventory.distribution,
        Some(Distribution::K3s | Distribution::Rke2)
    );
    let may_need_join = |view: &MachineView<'_>| {
        let is_outside = match view.node {
            None => inventory.nodes.is_some() && (has_hooks || !joins_by_itself),
            // A host that has lost its data leaves its Node behind.
            Some(node) => !node.ready && has_hooks,
        };
        is_outside && view.configuration.is_some_and(readiness::has_run)
            || view.operations.iter().copied().any(is_join)
    };
    let is_inspected = |view: &MachineView<'_>| {
        let is_changing = view.configuration.is_some_and(|configuration| {
            configuration.spec.hold
                || NodeChange::without_previous(configuration)
                    .changing_since
                    .is_some()
        });
        let is_down_under_watch = view.node.is_some_and(|it| !it.ready)
            && view.configuration.is_some_and(|it| {
                !is_changing
                    && NodeChange::without_previous(it)
                        .health_check
                        .watch
                        .is_some()
            });
        // A worker of an adopted cluster that has no Ready Node may be running a cluster of its own.
        let is_unverified = observed.cluster.spec.adopted
            && (view.configuration.is_none() || view.node.is_none_or(|it| !it.ready));
        view.machine.is_some_and(Machine::is_discoverable)
            && (is_unverified
                || is_down_under_watch
                || is_starting && is_unreachable
                || view.has_new_machine_id()
                || is_changing
                    && (is_outage
                        || is_starting
                        || is_unreachable && view.node.is_some_and(|it| !it.ready))
                || may_need_join(view))
    };
    let workers = inventory.claimed(Role::Worker);
    let departing = removals_to_check(observed);
    let workers = workers.filter(|(name, view)| {
        is_inspected(view)
            || departing.contains(name) && view.machine.is_some_and(Machine::is_discoverable)
    });
    workers.map(|(name, _)| name.clone()).collect()
}

/// Adds to the error of an unreachable cluster that every control plane node reports not to have the virtual IP.
pub fn explain_outage(observed: &mut Observed) {
    let lacks_address = |it: &Result<Inspection, String>| {
        it.as_ref()
            .is_ok_and(|it| it.holds_virtual_ip == Some(false))
    };
    let hosts = &observed.inspections;
    if let Workload::Unreachable { message, .. } = &mut observed.workload
        && !hosts.is_empty()
        && hosts.values().all(lacks_address)
    {
        message.insert_str(0, "no node holds the virtual IP, so ");
    }
}

/// A machine whose components are needed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subject {
    /// The machine.
    pub machine: MachineName,
    /// The machine's Node, if it has one.
    pub node: Option<Node>,
    /// Up to two machines that should reach the Node's Pods. The only Node of a cluster has to reach its own.
    pub peers: Vec<MachineName>,
    /// A text that changes whenever earlier results no longer apply.
    pub version: String,
    /// What else a change of the machine acts on, if it is a control plane node.
    pub dependents: Option<Dependents>,
    /// Whether the node has joined, and gets only the Pod tests.
    pub is_new: bool,
}

/// The parts of a cluster that a change of one control plane node can break.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Dependents {
    /// The other Nodes whose hosts respond and are in no change of their own, with their roles.
    pub nodes: Vec<(Node, Role)>,
    /// For a k0s controller, its minor version, such as `1.34`. Empty while that is unknown.
    pub k0s: Option<String>,
    /// Whether the change has settings that only the leading controller applies.
    pub needs_lead: bool,
}

impl Dependents {
    fn of(inventory: &Inventory<'_>, machine: &MachineName) -> Self {
        let record = |it: &MachineView<'_>| {
            it.configuration
                .map_or_default(NodeChange::without_previous)
        };
        let others = inventory.iter().filter(|(name, it)| {
            *name != machine
                && it.machine.is_some_and(Machine::is_discoverable)
                && it.operations.iter().all(|it| it.is_finished())
                && record(it).changing_since.is_none()
        });
        let own = inventory.get(machine);
        let version =
            nodeless::version(inventory, machine).or_else(|| own.node?.kubelet_version.clone());
        let minor = version
            .as_deref()
            .and_then(Version::read)
            .map(Version::minor);
        Self {
            nodes: others
                .filter_map(|(_, it)| it.node.cloned().zip(it.claim))
                .collect(),
            k0s: (inventory.distribution == Some(Distribution::K0s))
                .then(|| minor.map_or_default(|it| format!("{}.{}", it.0, it.1))),
            needs_lead: record(own).has(Effect::ClusterWide),
        }
    }
}

impl Subject {
    /// The subject for a machine of the cluster.
    pub fn of(inventory: &Inventory<'_>, machine: &MachineName) -> Self {
        let view = inventory.get(machine);
        let node = view.node.filter(|_| !view.is_nodeless).cloned();
        let metadata = view.configuration.map(|it| &it.metadata);
        let spec = metadata.map(|it| (&it.uid, it.generation));
        let boot = node.as_ref().map(|it| (&it.uid, &it.boot_id));
        let restarts = view.operations.iter().filter(|it| it.is_finished()).count();
        let mut peers = Vec::from_iter(
            inventory
                .iter()
                .filter(|(name, it)| *name != machine && it.node.is_some_and(|it| it.ready)),
        );
        peers.sort_by_key(|(_, it)| {
            (
                it.node.is_some_and(|it| it.drain.is_some()),
                it.claim != Some(crate::role::Role::ControlPlane),
            )
        });
        let peers = Vec::from_iter(peers.into_iter().take(2).map(|it| it.0.clone()));
        Self {
            peers: if peers.is_empty() {
                vec![machine.clone()]
            } else {
                peers
            },
            dependents: (view.claim == Some(Role::ControlPlane))
                .then(|| Dependents::of(inventory, machine)),
            machine: machine.clone(),
            is_new: false,
            version: format!("{spec:?} {boot:?} {restarts}"),
            node,
        }
    }
}

/// The machines whose health check compares components. Also those that are being drained for an update, so that
/// their baseline is available when the drain ends.
pub fn machines_to_examine(observed: &Observed) -> Vec<Subject> {
    let inventory = Inventory::of(observed);
    let is_examined = |view: &MachineView<'_>| {
        view.configuration.is_some_and(|configuration| {
            let annotations = NodeChange::without_previous(configuration);
            let check = annotations
                .changing_since
                .map(|_| &annotations.health_check);
            let is_compared = check.is_some_and(|it| it.before.is_some() && !it.has_passed());
            let is_draining = view.node.is_some_and(|it| it.drain.is_some());
            match readiness::configuration_state(configuration) {
                ConfigurationState::Applied => is_compared,
                ConfigurationState::Staged(_) => is_compared || is_draining,
                _ => false,
            }
        })
    };
    // The blocker ends with the timeout of the check.
    let is_restarted = |name: &MachineName, view: &MachineView<'_>| {
        let mut blockers = observed.cluster.status.iter().flat_map(|it| &it.blockers);
        let mut operations = view.operations.iter().copied().filter_map(Operation::of);
        operations.any(|it| {
            it.finished_at.is_some()
                && it.record.health_check.before.is_some()
                && !it.record.health_check.has_passed()
        }) && blockers
            .any(|it| it.machine.as_deref() == Some(name.as_str()) && it.change == Change::Reboot)
    };
    let examined = inventory
        .iter()
        .filter(|(name, view)| is_examined(view) || is_restarted(name, view));
    examined
        .map(|(name, _)| Subject::of(&inventory, name))
        .collect()
}

/// The time for which an inspection is reused. Inspecting costs an SSH session per control plane node,
/// so the interval is short only while a change waits for the result or a control plane node is unhealthy.
pub fn inspection_interval(observed: &Observed) -> Duration {
    let needs_inspection = |blocker: &BlockerStatus| match BlockerClass::of(&blocker.reason) {
        BlockerClass::Unhealthy | BlockerClass::ChangingMembership => true,
        BlockerClass::Restarting => blocker.change != Change::Remove,
        BlockerClass::Waiting => false,
    };
    let is_awaited = observed.cluster.status.as_ref().is_some_and(|status| {
        let is_worker = |blocker: &BlockerStatus| {
            let mut workers = status.selected_data_plane_machines.iter();
            workers.any(|name| Some(name) == blocker.machine.as_ref())
        };
        let mut blockers = status.blockers.iter().filter(|it| !is_worker(it));
        let mut members = status.etcd.iter().flat_map(|etcd| &etcd.members);
        blockers.any(needs_inspection)
            || status
                .api_servers
                .iter()
                .any(|it| !it.ready || it.component_problem.is_some())
            || members.any(|member| member.learner || !member.healthy)
    });
    Duration::from_secs(if is_awaited { 3 } else { 20 })
}
