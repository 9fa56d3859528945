//! Derives the state of a cluster's machine from the objects in the management cluster. Performs no
//! I/O.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use nico_api::kubernetes_cluster::conditions::NODES_HEALTHY;
use nico_api::kubernetes_cluster::{
    BlockerStatus, Change, KubernetesClusterStatus, NodeProblem, Phase,
};
use nico_api::machine::conditions::REACHABLE;
use nico_api::nixos_configuration::conditions::READY;
use nico_api::node_change::NodeChange;
use nico_api::reason::BlockerReason::JoinFailed;
use nico_api::reason::ClusterReason;
use nico_api::{Machine, NixosConfiguration, condition};
use nico_cluster_plan::plan::drift;
use nico_cluster_plan::plan::readiness::{ConfigurationState, configuration_state};
use nico_terminal::tree::Tone;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The state of a machine in its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum MachineState {
    /// The spec lists the Machine, but it does not exist.
    Missing,
    /// The machine has no NixosConfiguration yet.
    Waiting,
    /// The machine's first configuration is being applied.
    Joining,
    /// A new revision is being evaluated, built and copied. The machine still runs the old one.
    Preparing,
    /// A new revision is staged, and the machine is waiting for its turn in the rollout.
    Prepared,
    /// The machine's Node is being drained.
    Draining,
    /// A new revision is being activated, or the machine has not become healthy since.
    Changing,
    /// A rollout failed on the machine.
    Failed,
    /// The machine's Node is Ready, and no change is in progress on it.
    Ready,
    /// The machine runs its current configuration, but is not ready.
    NotReady,
    /// The machine's configuration is being removed, or the machine is about to be released.
    Leaving,
    /// A user has stopped the cluster, and the machine has not returned.
    Stopped,
    /// The required objects could not be read, or the workload cluster is unreachable.
    Unknown,
    /// The machine is ready, but the workload cluster refuses to uncordon its Node.
    Cordoned,
}

impl MachineState {
    /// Returns the display style of the state.
    pub fn tone(self) -> Tone {
        use MachineState::{
            Changing, Draining, Failed, Joining, Leaving, Missing, NotReady, Prepared, Preparing,
            Ready, Unknown, Waiting,
        };
        match self {
            Ready => Tone::Good,
            Missing | Failed | NotReady | Self::Cordoned => Tone::Bad,
            Joining | Preparing | Draining | Changing | Leaving | Waiting => Tone::Busy,
            Prepared | Unknown | Self::Stopped => Tone::Plain,
        }
    }
}

/// The inputs from which a machine's state is derived.
#[derive(Clone, Copy, Debug)]
pub struct MachineInputs<'a> {
    /// The name of the machine.
    pub name: &'a str,
    /// The cluster's status.
    pub cluster: &'a KubernetesClusterStatus,
    /// The hash of the cluster's current rollout.
    pub attempt: &'a str,
    /// Whether the cluster's status lists the machine as ready.
    pub is_ready: bool,
    /// Whether the machine should remain in the cluster.
    pub is_desired: bool,
    /// The Machine, or `None` if it does not exist or could not be read.
    pub machine: Option<&'a Machine>,
    /// Whether the Machine is known not to exist.
    pub is_missing: bool,
    /// The machine's NixosConfiguration, or `None` if it does not exist or could not be read.
    pub configuration: Option<&'a NixosConfiguration>,
    /// Whether the NixosConfigurations could be read.
    pub configurations_are_read: bool,
}

/// A machine's state, with its start time and explanations.
#[derive(Clone, Debug, PartialEq)]
pub struct StateSummary {
    /// The machine's state.
    pub state: MachineState,
    /// Time at which the machine entered the state, if known.
    pub since: Option<Time>,
    /// Explanations of what the machine is waiting for.
    pub waits_for: Vec<String>,
}

/// Derives the state of a machine.
pub fn of(inputs: &MachineInputs<'_>) -> StateSummary {
    if inputs.cluster.phase == Some(Phase::Stopped) && !inputs.is_ready {
        return StateSummary {
            state: MachineState::Stopped,
            since: None,
            waits_for: vec![],
        };
    }
    let failing = inputs.cluster.failing_request.as_deref();
    let failing = failing.filter(|it| it.cordoned.iter().any(|name| name == inputs.name));
    let (state, since) = match (state_of(inputs), failing) {
        ((MachineState::Ready, _), Some(it)) => (MachineState::Cordoned, Some(it.since.clone())),
        (other, _) => other,
    };
    let mut waits_for = vec![];
    if let Some(failure) = failure_of(inputs).filter(|_| state == MachineState::Failed) {
        waits_for.push(format!("failed at step {failure}"));
    }
    if let Some(machine) = inputs.machine {
        waits_for.extend(unreachable_message(machine));
        if machine.is_in_maintenance() {
            waits_for.push("in maintenance mode".to_owned());
        }
    }
    let is_explained = !waits_for.is_empty();
    waits_for.extend(
        inputs
            .machine
            .and_then(Machine::duplicate)
            .map(str::to_owned),
    );
    if inputs.configuration.is_some_and(drift::is_reported) {
        waits_for.push("has drifted from the applied system".to_owned());
    }
    match state {
        MachineState::Missing => waits_for.push("the Machine does not exist".to_owned()),
        MachineState::Cordoned => waits_for.push("its Node cannot be uncordoned".to_owned()),
        MachineState::Waiting => {
            waits_for.push("no NixosConfiguration has been created yet".to_owned());
        }
        MachineState::Joining => {
            let failed = join_blocker(inputs).filter(|it| it.reason == JoinFailed.as_str());
            waits_for.extend(failed.map(|it| it.message.clone()));
        }
        MachineState::NotReady if !is_explained => {
            let mut servers = inputs.cluster.api_servers.iter();
            let own = servers.find(|server| server.machine == inputs.name);
            waits_for.push(match own.and_then(|server| server.message.as_ref()) {
                Some(cause) => format!("its API server is not ready: {cause}"),
                None if has_no_node(inputs) => "its etcd member is not healthy".to_owned(),
                None => "its Node is not Ready".to_owned(),
            });
        }
        MachineState::Unknown if is_unreachable(inputs.cluster) => {
            waits_for.push(
                "the status of its Node is unknown: the workload cluster is unreachable".to_owned(),
            );
        }
        _ => {}
    }
    StateSummary {
        state,
        since,
        waits_for,
    }
}

fn state_of(inputs: &MachineInputs<'_>) -> (MachineState, Option<Time>) {
    let is_ready = inputs.is_ready;
    let is_in_progress = inputs
        .cluster
        .rollout
        .as_ref()
        .is_some_and(|rollout| rollout.current.iter().any(|name| name == inputs.name));
    let Some(configuration) = inputs.configuration else {
        let state = match inputs.configurations_are_read {
            _ if inputs.is_missing => MachineState::Missing,
            true if !inputs.is_desired => MachineState::Leaving,
            true => MachineState::Waiting,
            false if is_in_progress => MachineState::Changing,
            false if is_ready && !is_unreachable(inputs.cluster) => MachineState::Ready,
            false => MachineState::Unknown,
        };
        return (state, None);
    };
    let annotations = NodeChange::without_previous(configuration);
    let transitioned_at =
        ready_condition(configuration).map(|ready| ready.last_transition_time.clone());
    if let Some(deleted) = &configuration.metadata.deletion_timestamp
        && (configuration.is_removal_approved() || configuration.owning_cluster().is_none())
    {
        return (MachineState::Leaving, Some(deleted.clone()));
    }
    if inputs.is_missing {
        return (MachineState::Missing, None);
    }
    if !inputs.is_desired {
        return (MachineState::Leaving, None);
    }
    if annotations
        .failure
        .is_some_and(|it| it.attempt == inputs.attempt)
    {
        return (MachineState::Failed, annotations.changing_since.map(Time));
    }
    if let Some(since) = annotations.changing_since {
        return (MachineState::Changing, Some(Time(since)));
    }
    let state = match configuration_state(configuration) {
        ConfigurationState::Absent | ConfigurationState::New(_) => MachineState::Joining,
        ConfigurationState::Removing => MachineState::Leaving,
        // A commit that cannot be staged has not touched the machine.
        ConfigurationState::Staging(it) if it.error.is_failure() && is_ready => MachineState::Ready,
        ConfigurationState::Staging(_) => MachineState::Preparing,
        ConfigurationState::Staged(_) if is_in_progress => MachineState::Draining,
        ConfigurationState::Staged(_) => MachineState::Prepared,
        ConfigurationState::Behind(_) => MachineState::Changing,
        ConfigurationState::Applied if is_unreachable(inputs.cluster) && !is_known_down(inputs) => {
            MachineState::Unknown
        }
        ConfigurationState::Applied if is_ready => MachineState::Ready,
        ConfigurationState::Applied
            if join_blocker(inputs).is_some() || awaits_first_node(inputs) =>
        {
            MachineState::Joining
        }
        ConfigurationState::Applied => {
            let unreachable_condition = inputs.machine.and_then(unreachable);
            let since =
                unreachable_condition.map(|condition| condition.last_transition_time.clone());
            return (MachineState::NotReady, since);
        }
    };
    (state, transitioned_at)
}

/// Whether the workload cluster is unreachable, or has only just become reachable again. The status
/// of its Nodes is then unknown.
pub(crate) fn is_unreachable(cluster: &KubernetesClusterStatus) -> bool {
    condition::find(&cluster.conditions, NODES_HEALTHY).is_some_and(|nodes| {
        nodes.status == "Unknown" && nodes.reason == ClusterReason::ClusterUnreachable.as_str()
    })
}

/// Whether the host itself shows that the machine is down, without the workload cluster.
fn is_known_down(inputs: &MachineInputs<'_>) -> bool {
    let mut servers = inputs.cluster.api_servers.iter();
    servers.any(|server| server.machine == inputs.name && !server.ready)
}

fn join_blocker<'a>(inputs: &MachineInputs<'a>) -> Option<&'a BlockerStatus> {
    let mut blockers = inputs.cluster.blockers.iter();
    blockers.find(|it| it.change == Change::Join && it.machine.as_deref() == Some(inputs.name))
}

/// Whether a worker of a new cluster has not been seen with a Node.
fn awaits_first_node(inputs: &MachineInputs<'_>) -> bool {
    let cluster = inputs.cluster;
    let mut unhealthy = cluster.unhealthy_nodes.iter();
    cluster.revision.is_none()
        && cluster
            .selected_data_plane_machines
            .iter()
            .any(|it| it == inputs.name)
        && (cluster.kubeconfig_secret.is_none()
            || unhealthy.any(|it| it.machine == inputs.name && it.cause == NodeProblem::Missing))
}

fn has_no_node(inputs: &MachineInputs<'_>) -> bool {
    let mut names = inputs.cluster.machines_without_node.iter();
    names.any(|name| name == inputs.name)
}

fn failure_of(inputs: &MachineInputs<'_>) -> Option<String> {
    let failure = NodeChange::without_previous(inputs.configuration?).failure?;
    Some(failure.to_string())
}

/// Returns a configuration's `Ready` condition, if the status describes the current generation.
pub(crate) fn ready_condition(configuration: &NixosConfiguration) -> Option<&Condition> {
    let status = configuration.status.as_ref()?;
    condition::find(&status.conditions, READY)
        .filter(|_| status.observed_generation == configuration.metadata.generation)
}

/// Returns a Machine's `Reachable` condition, if it is `False`.
pub(super) fn unreachable(machine: &Machine) -> Option<&Condition> {
    let conditions = &machine.status.as_ref()?.conditions;
    condition::find(conditions, REACHABLE).filter(|reachable| reachable.status == "False")
}

fn unreachable_message(machine: &Machine) -> Option<String> {
    let condition = unreachable(machine)?;
    Some(format!(
        "unreachable over SSH: {}: {}",
        condition.reason, condition.message
    ))
}
