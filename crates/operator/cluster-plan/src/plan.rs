//! Plans the next actions of a cluster and its status: pure functions over one snapshot.
//!
//! - [`queries`]: the queries to send to the workload cluster and the hosts
//! - [`inventory`]: the snapshot indexed by machine; [`etcd`]: the etcd members
//! - [`selection`]: selects machines, claims and releases them
//! - [`installation`]: decides whether a machine may be wiped
//! - [`adoption`]: verifies the machines of a cluster that NICO did not create
//! - [`cluster_init`]: the init node, and the join targets of the other machines
//! - [`topology`]: generates `cluster.nix`, the file that lists the cluster's members
//! - [`configuration`]: the NixosConfiguration of each machine
//! - [`readiness`]: the state of each machine; [`identity`]: matches machines with Nodes;
//!   [`host`]: the state of a machine's host; `disk`: reinstalled hosts; [`drift`]: hosts that were
//!   changed by hand
//! - `facts`: whether a machine serves, is an etcd member, has data, and has joined
//! - [`join`]: hosts that need credentials to join; `nodeless`: control plane machines without a Node
//! - [`health_check`]: the evidence that a node is healthy after a change; [`version`]: Kubernetes versions
//! - [`renewal`]: replaces the published kubeconfig
//! - [`rollout`]: the next steps of a rollout; [`annotations`]: the annotations that store a rollout's
//!   progress; [`attempt`]: the hash that identifies a rollout
//! - [`rollback`]: the pin to an earlier commit
//! - [`deletion`]: the deletion of a cluster; `recreation`: configurations that someone else has deleted
//! - [`actions`]: the ordered actions
//! - [`history`]: the last rollout; [`status`]: the new status
//!
//! The planner uses no async code, client, clock or randomness.

mod actions;
pub mod adoption;
pub mod annotations;
mod attempt;
pub mod cluster_init;
pub mod configuration;
pub mod deletion;
mod disk;
pub mod drift;
pub mod etcd;
mod facts;
pub mod health_check;
mod history;
pub mod host;
mod identity;
pub mod installation;
pub mod inventory;
pub mod join;
mod nodeless;
pub mod queries;
pub mod readiness;
mod recreation;
pub mod renewal;
pub mod rollback;
pub mod rollout;
mod secret_actions;
pub mod selection;
pub mod status;
pub mod topology;
mod version;

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::kubernetes_cluster::{Change, KubernetesClusterStatus};
use nico_api::names::MachineName;
use nico_api::reason::BlockerClass;
use nico_api::{MachineOperation, NixosConfiguration, labels};

use crate::action::Action;
use crate::naming;
use crate::observed::{Observed, Source, Workload};
use crate::role::Role;
use crate::secrets::{DeliveredCopies, key_of};

use adoption::Adoption;
use configuration::DesiredState;
use installation::Installation;
use inventory::Inventory;
use readiness::MachineState;
use rollout::{Leaving, RolloutInput, RolloutPlan};
use selection::Selection;
use topology::Topology;

/// The result of planning one reconcile of a cluster.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    /// The actions in order. The first failure cancels the rest.
    pub actions: Vec<Action>,
    /// The current status, before the actions are executed.
    pub status: KubernetesClusterStatus,
    /// The delay until the next reconcile, unless a watch event triggers one earlier.
    pub requeue_after: Duration,
}

impl Plan {
    /// Whether an action changes etcd or an inspected host (normally a control plane node), or records
    /// the health of such a host. The controller executes such a plan only with fresh inspections.
    pub fn changes_control_plane(&self, observed: &Observed) -> bool {
        let is_inspected = |name: &str| {
            let workers = observed.worker_inspections.keys();
            let mut hosts = observed.inspections.keys().chain(workers);
            hosts.any(|it| it.as_str() == name)
        };
        self.actions.iter().any(|action| match action {
            Action::CreateConfiguration(configuration)
            | Action::UpdateConfiguration(configuration)
            | Action::RenewPermit(configuration)
            | Action::RecordHealth(configuration)
            | Action::RollBackConfiguration { configuration, .. } => {
                is_inspected(&configuration.spec.machine_ref.name)
            }
            Action::DrainNode { machine, .. }
            | Action::DeleteNode { machine, .. }
            | Action::DeleteConfiguration { machine, .. }
            | Action::ApproveOperation { machine, .. }
            | Action::RecordOperationHealth { machine, .. } => is_inspected(machine.as_str()),
            // Workers are exempt, or each of their joins would inspect all the others that wait.
            Action::RequestJoin { machine, .. } => observed.inspections.contains_key(machine),
            Action::RemoveEtcdMember { .. } | Action::DeleteEtcdObject { .. } => true,
            _ => false,
        })
    }
}

/// The requeue intervals of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Intervals {
    /// The interval while Nodes or the kubeconfig are expected soon, or a change is in progress.
    pub starting: Duration,
    /// The interval while the cluster is not ready for another reason.
    pub unready: Duration,
    /// The interval while the cluster is ready.
    pub ready: Duration,
}

impl Default for Intervals {
    fn default() -> Self {
        Self {
            starting: Duration::from_secs(1),
            unready: Duration::from_secs(10),
            ready: Duration::from_secs(30),
        }
    }
}

/// The planner's conclusions about a cluster that is not being deleted.
#[derive(Clone, Debug)]
pub struct Assessment {
    /// The selected machines.
    pub selection: Selection,
    /// The desired state of the machines; `None` while the source is not resolved.
    pub desired_state: Option<DesiredState>,
    /// The claimed machines that stay in the cluster, control plane nodes first.
    pub members: Vec<MachineState>,
    /// The desired configuration of each member.
    pub desired: BTreeMap<MachineName, NixosConfiguration>,
    /// The machines that cannot be installed or adopted, each with the reason.
    pub blocked: BTreeMap<MachineName, (Installation, String)>,
    /// The result of verifying the machines of an adopted cluster.
    pub adoption: Adoption,
    /// The next steps of the rollout.
    pub rollout: RolloutPlan,
}

/// Plans the next actions and the status of a cluster.
///
/// Pure: the same snapshot and time give the same plan.
pub fn plan(observed: &Observed, intervals: &Intervals, now: Timestamp) -> Plan {
    let inventory = Inventory::of(observed);
    if observed.cluster.metadata.deletion_timestamp.is_some() {
        let deletion = deletion::next(&inventory);
        return Plan {
            status: status::while_deleting(observed, &deletion, now),
            actions: match has_finalizer(observed) {
                true => deletion.actions,
                false => vec![],
            },
            requeue_after: intervals.unready,
        };
    }
    let assessment = assess(&inventory, now);
    let status = status::of(&inventory, &assessment, now);
    let expiry = rollback::expiry(observed).filter(|_| has_finalizer(observed));
    let mut actions = Vec::from_iter(expiry);
    actions.extend(actions::of(&inventory, &assessment, now));
    Plan {
        actions,
        requeue_after: requeue_after(observed, &assessment, &status, intervals, now),
        status,
    }
}

/// Assesses a cluster that is not being deleted: its machines, their state, and the rollout.
pub fn assess(inventory: &Inventory<'_>, now: Timestamp) -> Assessment {
    let observed = inventory.observed;
    let selection = selection::select(inventory);
    let rollback = rollback::active(observed);
    let pinned = rollback.as_ref().and_then(|it| it.commit.parse().ok());
    let desired_state = match &observed.source {
        Source::Resolved { repository, commit } => Some(DesiredState::new(
            &observed.cluster,
            repository,
            pinned.as_ref().unwrap_or(commit),
            &topology_of(observed, &selection),
            observed.has_bootstrap_token,
            delivered_copies(observed, &selection),
        )),
        Source::Unresolved(_) => None,
    };
    let of_role = |role, plane: &[MachineName]| -> Vec<(MachineName, Role)> {
        plane.iter().map(|name| (name.clone(), role)).collect()
    };
    let roles = [
        of_role(Role::ControlPlane, &selection.control_plane.members),
        of_role(Role::Worker, &selection.workers.members),
    ]
    .concat();

    let adoption = adoption::verify(inventory, &selection, &roles);
    let is_adopted = observed.cluster.spec.adopted;
    let mut blocked = BTreeMap::new();
    let mut desired = BTreeMap::new();
    for (name, role) in &roles {
        let machine = &observed.machines[name];
        let existing = inventory.get(name).configuration;
        let installation =
            installation::decide(observed.cluster.spec.install_mode, machine, existing);
        let excluded = adoption.excluded.get(name).cloned();
        if let Some(why) = excluded.or_else(|| installation::advice(machine, installation)) {
            blocked.insert(name.clone(), (installation, why));
        } else if let Some(desired_state) = &desired_state {
            let full_install = installation == Installation::Full;
            let control_plane = &selection.control_plane.members;
            let server = cluster_init::choose_join_target(inventory, control_plane, name);
            let member = configuration::ConfigurationInput {
                name,
                machine,
                role: *role,
                server: server.as_ref().filter(|_| !is_adopted),
                full_install,
                existing,
            };
            let configuration = desired_state.configuration(&observed.cluster, &member);
            desired.insert(name.clone(), configuration);
        }
    }
    let members: Vec<MachineState> = roles
        .iter()
        .map(|(name, role)| {
            readiness::machine_state(inventory, name, *role, desired.get(name)).at(now)
        })
        .collect();
    let (excluded, touchable): (Vec<_>, Vec<_>) = members
        .iter()
        .cloned()
        .partition(|member| blocked.contains_key(&member.machine));
    let strategy = observed.cluster.spec.rollout();
    let target = match &desired_state {
        Some(desired_state) => Some(desired_state.revision()),
        None => history::last_target(observed),
    };
    let so_far = target
        .as_ref()
        .and_then(|target| history::rollout_so_far(observed, target));
    let cluster_label = naming::label_value(&observed.name());
    let is_requested = |operation: &&MachineOperation| {
        operation.labels().get(labels::CLUSTER) == Some(&cluster_label)
            && !operation.spec.type_.is_disruptive()
    };
    // The machines of an adopted cluster do not leave it; see `adoption::releases`.
    let (leaving, released) = match is_adopted {
        true => (vec![], vec![]),
        false => (
            leaving(inventory, &selection),
            released(inventory, &selection, &members),
        ),
    };
    let rollout = rollout::plan(&RolloutInput {
        machines: &touchable,
        excluded: &excluded,
        leaving: &leaving,
        released: &released,
        is_complete: selection.has_all_hosts(),
        has_all_control_planes: selection.control_plane.is_complete(),
        workload: &observed.workload,

        distribution: inventory.distribution,
        etcd: inventory.etcd.as_ref(),
        requested: &Vec::from_iter(observed.operations.iter().filter(is_requested)),
        strategy: &strategy,
        attempt: &attempt::of(&observed.cluster, target.as_ref()),
        is_resolved: desired_state.is_some(),
        order_so_far: so_far.and_then(|rollout| rollout.order),
        rollback: rollback.as_ref(),
        paused: observed.cluster.is_paused(),
        now,
    });
    Assessment {
        rollout,
        selection,
        desired_state,
        members,
        desired,
        blocked,
        adoption,
    }
}

/// The cluster's name, endpoint and members, from which `cluster.nix` is generated.
fn topology_of(observed: &Observed, selection: &Selection) -> Topology {
    let members = |plane: &[MachineName]| {
        plane
            .iter()
            .map(|name| topology::MachineEntry::new(name, &observed.machines[name]))
            .collect()
    };
    Topology {
        cluster: observed.name(),
        endpoint: observed.cluster.spec.control_plane_endpoint.clone(),
        control_plane: members(&selection.control_plane.members),
        workers: members(&selection.workers.members),
    }
}

/// The copies of Secrets to deliver to the selected machines.
fn delivered_copies(observed: &Observed, selection: &Selection) -> DeliveredCopies {
    let planes = [&selection.control_plane, &selection.workers];
    let members = planes.into_iter().flat_map(|plane| &plane.members);
    let keys = members.filter_map(|name| key_of(&observed.cluster, &observed.machines[name]));
    let tokens = naming::join_token(&observed.name());
    keys.chain([&*tokens])
        .filter_map(|secret| {
            let copy = observed.secrets.copy_to_deliver(secret)?;
            Some((secret.to_owned(), copy.to_owned()))
        })
        .collect()
}

/// The machines that have a configuration but are no longer part of the cluster. A machine that the
/// spec names but that does not exist counts as missing, not as leaving.
fn leaving(inventory: &Inventory<'_>, selection: &Selection) -> Vec<Leaving> {
    let observed = inventory.observed;
    let planes = [&selection.control_plane, &selection.workers];
    let unclaimed = inventory
        .iter()
        .filter(|(_, it)| it.claim.is_none())
        .count();
    let named: Vec<String> = [
        Some(observed.cluster.spec.control_plane.clone()),
        observed.cluster.spec.data_plane.clone(),
    ]
    .into_iter()
    .flatten()
    .flat_map(|plane| plane.machines.unwrap_or_default())
    .collect();
    observed
        .configurations
        .values()
        .filter_map(|configuration| {
            let machine: MachineName = configuration.spec.machine_ref.name.parse().ok()?;
            let is_member = planes.iter().any(|plane| plane.members.contains(&machine));
            let is_deselected = planes.iter().any(|plane| plane.leaving.contains(&machine));
            let is_named = named.iter().any(|name| name == machine.as_str());
            (!is_member && (is_deselected || !is_named)).then(|| Leaving {
                is_forced: inventory.get(&machine).machine.is_none() && unclaimed == 1,
                is_claimed: is_deselected,
                machine: readiness::machine_state(
                    inventory,
                    &machine,
                    deletion::role_of(configuration),
                    None,
                ),
            })
        })
        .collect()
}

/// The machines that have only their claim left. A Node that also matches a member belongs to that member.
fn released(
    inventory: &Inventory<'_>,
    selection: &Selection,
    members: &[MachineState],
) -> Vec<MachineState> {
    let state = |name| {
        let role = inventory.get(name).claim.unwrap_or(Role::Worker);
        let mut state = readiness::machine_state(inventory, name, role, None);
        state.observed_node.take_if(|node| {
            members
                .iter()
                .any(|it| it.observed_node.as_ref() == Some(node))
        });
        state
    };
    selection.releases.iter().map(state).collect()
}

fn has_finalizer(observed: &Observed) -> bool {
    observed
        .cluster
        .finalizers()
        .iter()
        .any(|finalizer| finalizer == labels::CLUSTER_FINALIZER)
}

/// The requeue interval. The workload cluster is not watched, so new Nodes and the kubeconfig are found
/// only by polling. Polling is fast for the first three minutes in which the cluster is not ready.
fn requeue_after(
    observed: &Observed,
    assessment: &Assessment,
    status: &KubernetesClusterStatus,
    intervals: &Intervals,
    now: Timestamp,
) -> Duration {
    const STARTING: i64 = 180;
    let ready = nico_api::condition::find(
        &status.conditions,
        nico_api::kubernetes_cluster::conditions::READY,
    );
    let is_waited_for = |blocked: &rollout::Blocked| {
        blocked.blocker.reason().class() == BlockerClass::ChangingMembership
            || blocked.change == Change::Reboot
    };
    if assessment.rollout.blocked.iter().any(is_waited_for) {
        return intervals.starting;
    }
    if ready.is_some_and(|ready| ready.status == "True") {
        return match observed.workload {
            Workload::Unreachable { .. } => intervals.unready,
            Workload::NotQueried | Workload::Reachable(_) => intervals.ready,
        };
    }
    let applied = |member: &MachineState| {
        member.role == Role::ControlPlane
            && member.configuration == readiness::ConfigurationState::Applied
    };
    let is_polled = assessment.members.iter().any(applied)
        || matches!(observed.workload, Workload::Reachable(_));
    if !assessment.rollout.in_progress.is_empty() {
        return intervals.starting;
    }
    let since = ready.map_or(0, |ready| {
        now.as_second() - ready.last_transition_time.0.as_second()
    });
    let is_unreachable = observed.workload.is_long_unreachable(now);
    if is_polled && !is_unreachable && since < STARTING {
        intervals.starting
    } else {
        intervals.unready
    }
}

#[cfg(test)]
mod tests;
