//! Plans the next actions of a cluster and its status: pure functions over one snapshot.
//!
//! - [`questions`]: what observation has to ask the new cluster and machines
//! - [`inventory`]: the snapshot indexed by machine; [`etcd`]: the etcd members
//! - [`selection`]: selects machines, claims and releases them
//! - [`installation`]: decides whether a machine may be wiped
//! - [`founding`]: the first server, and the servers that the others join
//! - [`topology`]: the file `cluster.nix`
//! - [`configuration`]: the NixosConfiguration of each machine
//! - [`readiness`]: readiness of each machine; [`identity`]: its Node; [`host`]: its host
//! - [`health_check`]: the evidence that a node is healthy after a change; [`version`]: its version
//! - [`renewal`]: replaces the published kubeconfig
//! - [`rollout`]: the next steps of a rollout; [`marks`]: its annotations on a configuration;
//!   [`attempt`]: its hash
//! - [`deletion`]: the deletion of a cluster
//! - [`actions`]: the actions, in their order
//! - [`history`]: the last rollout; [`status`]: the new status
//!
//! No async, no client, no clock, no randomness.

mod actions;
mod attempt;
pub mod configuration;
pub mod deletion;
pub mod etcd;
pub mod founding;
pub mod health_check;
mod history;
pub mod host;
mod identity;
pub mod installation;
pub mod inventory;
pub mod marks;
pub mod questions;
pub mod readiness;
pub mod renewal;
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
use nico_api::{MachineOperation, NixosConfiguration, labels};

use crate::action::Action;
use crate::naming;
use crate::observed::{Observed, Source, Workload};
use crate::role::Role;
use crate::secrets::{Given, key_of};

use configuration::Wanted;
use installation::Installation;
use inventory::Inventory;
use readiness::MachineState;
use rollout::{Leaving, RolloutInput, RolloutPlan};
use selection::Selection;
use topology::Topology;

/// What to do next for a cluster.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    /// In this order; the first that fails stops the rest.
    pub actions: Vec<Action>,
    /// What is true now, before the actions.
    pub status: KubernetesClusterStatus,
    /// When to look again if nothing is heard before.
    pub look_again: Duration,
}

impl Plan {
    /// Whether an action changes an inspected host or etcd, or judges such a host as healthy.
    pub fn changes_control_plane(&self, observed: &Observed) -> bool {
        let is_inspected = |name: &str| observed.inspections.keys().any(|it| it.as_str() == name);
        self.actions.iter().any(|action| match action {
            Action::CreateConfiguration(configuration)
            | Action::UpdateConfiguration(configuration)
            | Action::RecordHealth(configuration)
            | Action::RollBackConfiguration { configuration, .. } => {
                is_inspected(&configuration.spec.machine_ref.name)
            }
            Action::DrainNode { machine, .. }
            | Action::DeleteNode { machine, .. }
            | Action::DeleteConfiguration { machine, .. }
            | Action::ApproveOperation { machine, .. }
            | Action::RecordOperationHealth { machine, .. } => is_inspected(machine.as_str()),
            Action::RemoveEtcdMember { .. } => true,
            _ => false,
        })
    }
}

/// How often a cluster is looked at when nothing is heard of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Intervals {
    /// While Nodes or the kubeconfig are about to appear.
    pub starting: Duration,
    /// While something else is not ready.
    pub unready: Duration,
    /// While all is well.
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

/// Everything that was concluded about a cluster that is to be.
#[derive(Clone, Debug)]
pub struct Assessment {
    /// Its machines.
    pub selection: Selection,
    /// What they should run; `None` while the source is not resolved.
    pub wanted: Option<Wanted>,
    /// The machines that are held and wanted, control plane first.
    pub members: Vec<MachineState>,
    /// The configuration that each of them should have.
    pub desired: BTreeMap<MachineName, NixosConfiguration>,
    /// Machines that are not touched, with why.
    pub blocked: BTreeMap<MachineName, (Installation, String)>,
    /// What is changed next.
    pub rollout: RolloutPlan,
}

/// Decides what to do next for the cluster.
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
            look_again: intervals.unready,
        };
    }
    let assessment = assess(&inventory, now);
    let status = status::of(&inventory, &assessment, now);
    Plan {
        actions: actions::of(&inventory, &assessment, now),
        look_again: look_again(observed, &assessment, &status, intervals, now),
        status,
    }
}

/// Concludes everything that there is to know about a cluster that is to be.
pub fn assess(inventory: &Inventory<'_>, now: Timestamp) -> Assessment {
    let observed = inventory.observed;
    let selection = selection::select(inventory);
    let wanted = match &observed.source {
        Source::Resolved { repository, commit } => Some(Wanted::new(
            &observed.cluster,
            repository,
            commit,
            &topology_of(observed, &selection),
            observed.has_bootstrap_token,
            given_to(observed, &selection),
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

    let mut blocked = BTreeMap::new();
    let mut desired = BTreeMap::new();
    for (name, role) in &roles {
        let machine = &observed.machines[name];
        let existing = inventory.get(name).configuration;
        let installation =
            installation::decide(observed.cluster.spec.install_mode, machine, existing);
        if let Some(why) = installation::advice(machine, installation) {
            blocked.insert(name.clone(), (installation, why));
        } else if let Some(wanted) = &wanted {
            let full_install = installation == Installation::Full;
            let control_plane = &selection.control_plane.members;
            let server = founding::server_of(inventory, control_plane, name);
            let member = configuration::ConfigurationInput {
                name,
                machine,
                role: *role,
                server: server.as_ref(),
                full_install,
                existing,
            };
            let configuration = wanted.configuration(&observed.cluster, &member);
            desired.insert(name.clone(), configuration);
        }
    }
    let members: Vec<MachineState> = roles
        .iter()
        .map(|(name, role)| readiness::judge(inventory, name, *role, desired.get(name)))
        .collect();
    let (excluded, touchable): (Vec<_>, Vec<_>) = members
        .iter()
        .cloned()
        .partition(|member| blocked.contains_key(&member.machine));
    let strategy = observed.cluster.spec.rollout();
    let target = match &wanted {
        Some(wanted) => Some(wanted.revision()),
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
    let rollout = rollout::plan(&RolloutInput {
        machines: &touchable,
        excluded: &excluded,
        leaving: &leaving(inventory, &selection),
        released: &selection.releases,
        is_complete: selection.control_plane.is_complete() && selection.workers.is_complete(),
        workload: &observed.workload,
        has_lost_kubeconfig: inventory.has_lost_kubeconfig(),
        distribution: inventory.distribution,
        etcd: inventory.etcd.as_ref(),
        requested: &Vec::from_iter(observed.operations.iter().filter(is_requested)),
        strategy: &strategy,
        attempt: &attempt::of(&observed.cluster, target.as_ref()),
        is_resolved: wanted.is_some(),
        order_so_far: so_far.and_then(|rollout| rollout.order),
        paused: observed.cluster.spec.paused,
        now,
    });
    Assessment {
        rollout,
        selection,
        wanted,
        members,
        desired,
        blocked,
    }
}

/// What every machine is told about all the others.
fn topology_of(observed: &Observed, selection: &Selection) -> Topology {
    let members = |plane: &[MachineName]| {
        plane
            .iter()
            .map(|name| topology::Member::new(name, &observed.machines[name]))
            .collect()
    };
    Topology {
        cluster: observed.name(),
        endpoint: observed.cluster.spec.control_plane_endpoint.clone(),
        control_plane: members(&selection.control_plane.members),
        workers: members(&selection.workers.members),
    }
}

/// The copies that the machines are given of the Secrets that they use.
fn given_to(observed: &Observed, selection: &Selection) -> Given {
    let planes = [&selection.control_plane, &selection.workers];
    let members = planes.into_iter().flat_map(|plane| &plane.members);
    let keys = members.filter_map(|name| key_of(&observed.cluster, &observed.machines[name]));
    let tokens = naming::join_token(&observed.name());
    keys.chain([&*tokens])
        .filter_map(|secret| {
            let copy = observed.secrets.given_for(secret)?;
            Some((secret.to_owned(), copy.to_owned()))
        })
        .collect()
}

/// The machines that have a configuration and are no part of the cluster any more. One that the
/// spec names and that does not exist is a machine that is missing, and none that leaves.
fn leaving(inventory: &Inventory<'_>, selection: &Selection) -> Vec<Leaving> {
    let observed = inventory.observed;
    let planes = [&selection.control_plane, &selection.workers];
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
            let is_let_go = planes.iter().any(|plane| plane.leaving.contains(&machine));
            let is_named = named.iter().any(|name| name == machine.as_str());
            (!is_member && (is_let_go || !is_named)).then(|| Leaving {
                has_machine: inventory.get(&machine).machine.is_some(),
                is_claimed: is_let_go,
                machine: readiness::judge(
                    inventory,
                    &machine,
                    deletion::role_of(configuration),
                    None,
                ),
            })
        })
        .collect()
}

fn has_finalizer(observed: &Observed) -> bool {
    observed
        .cluster
        .finalizers()
        .iter()
        .any(|finalizer| finalizer == labels::CLUSTER_FINALIZER)
}

/// Nodes and the kubeconfig appear without a word: nobody tells of changes in the new cluster,
/// so it is asked often while it starts, for the first minutes after it was last ready.
fn look_again(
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
        matches!(blocked.blocker, rollout::Blocker::EtcdMemberRemains(_))
            || blocked.change == Change::Reboot
    };
    if assessment.rollout.blocked.iter().any(is_waited_for) {
        return intervals.starting;
    }
    if ready.is_some_and(|ready| ready.status == "True") {
        return match observed.workload {
            Workload::Unreachable { .. } => intervals.unready,
            Workload::NotAsked | Workload::Answers(_) => intervals.ready,
        };
    }
    let applied = |member: &MachineState| {
        member.role == Role::ControlPlane
            && member.configuration == readiness::ConfigurationState::Applied
    };
    let is_asked =
        assessment.members.iter().any(applied) || matches!(observed.workload, Workload::Answers(_));
    if !assessment.rollout.in_progress.is_empty() {
        return intervals.starting;
    }
    let since = ready.map_or(0, |ready| {
        now.as_second() - ready.last_transition_time.0.as_second()
    });
    let is_silent = observed.workload.is_long_silent(now);
    if is_asked && !is_silent && since < STARTING {
        intervals.starting
    } else {
        intervals.unready
    }
}

#[cfg(test)]
mod tests;
