//! Determines the state and readiness of each machine of a cluster.

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::NixosConfiguration;
use nico_api::condition;
use nico_api::labels::{RESTORED, permit_expiry};
use nico_api::names::MachineName;
use nico_api::nixos_configuration::conditions::{READY, STALLED};
use nico_api::nixos_configuration::{Outcome, RebootPolicy, Step};
use nico_api::reason::ConfigurationReason as Reason;
use nico_distribution::{Inspection, Service};

use crate::naming;
use crate::observed::{Node, Observed, Workload};
use crate::role::Role;
use crate::secrets::runs_with;

use super::annotations::RolloutAnnotations;
use super::configuration::{is_same_revision, references_secret_directly};
use super::disk;
use super::drift;
use super::facts::{Facts, Truth};
use super::host::{Host, Operation};
use super::identity::describe_search;
use super::inventory::Inventory;
use super::join::JoinState;
use super::nodeless;

pub use super::disk::EmptyDisk;

/// The state of one machine of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MachineState {
    /// The machine.
    pub machine: MachineName,
    /// The machine's role in the cluster.
    pub role: Role,
    /// The conclusions from the observations below.
    pub(crate) facts: Facts,
    /// The state of the machine's NixosConfiguration.
    pub configuration: ConfigurationState,
    /// Whether the configuration specifies the desired revision. Also true while the desired
    /// revision is unknown, because nothing is to be changed then.
    pub updated: bool,
    /// Whether the host no longer runs the system that NICO applied, and needs an activation even if
    /// the revision is unchanged.
    pub has_drifted: bool,
    /// Whether the machine still runs the desired revision while a different one is staged but was
    /// never activated.
    pub runs_desired: bool,
    /// Whether the last applied commit is the desired one, regardless of other changes to the spec.
    pub runs_commit: bool,

    /// The state of the machine's Node in the workload cluster.
    pub node: NodeState,
    /// Whether `node` is current: false if the workload cluster is unreachable.
    pub is_fresh: bool,
    /// The machine's Node, as last observed.
    pub observed_node: Option<Node>,
    /// Whether the configuration has `spec.hold` set: it is staged but not activated.
    pub is_on_hold: bool,
    /// How the machine is installed, and how it enters the cluster from an empty disk.
    pub disk: EmptyDisk,
    /// Whether the configuration references a Secret directly, as earlier versions of NICO did,
    /// instead of a copy.
    pub references_secret_directly: bool,
    /// Whether the machine runs with an outdated join token.
    pub has_old_token: bool,
    /// Whether the machine needs a reboot to start running the applied system.
    pub awaits_reboot: bool,
    /// The state of the machine's host.
    pub host: Host,
    /// The progress of the join, if the host needs credentials for it.
    pub join: JoinState,
    /// The operations on the machine that need approval, oldest first.
    pub operations: Vec<Operation>,
    /// The expiry of the permit on the machine's configuration.
    pub permit_expires: Option<Timestamp>,
    /// The rollout annotations on the machine's configuration.
    pub annotations: RolloutAnnotations,
}

/// The progress of a machine's NixosConfiguration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigurationState {
    /// The machine has no configuration.
    Absent,
    /// The configuration is being deleted.
    Removing,
    /// The configuration has never been applied.
    New(Progress),
    /// The machine runs an earlier spec, and the current one is being staged.
    Staging(Progress),
    /// The machine runs an earlier spec, and the current one is staged.
    Staged(StagedRevision),
    /// An earlier spec was applied, and the current one is released for activation but not applied yet.
    Behind(Progress),
    /// The current spec was applied. The host may have [drifted](MachineState::has_drifted) since.
    Applied,
}

/// A system that is staged on a machine and not yet activated.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StagedRevision {
    /// The system's Kubernetes version, if it could be determined.
    pub kubernetes_version: Option<String>,
    /// Whether the machine already runs this exact system and needs no reboot. Most commits change
    /// nothing on most machines.
    pub is_running: bool,
}

/// The status of a NixosConfiguration that is not applied yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The reason and message of the `Ready` condition.
    pub message: String,
    /// The step that the last attempt reached.
    pub step: Option<Step>,
    /// The error that keeps the configuration from being applied.
    pub error: ApplyError,
}

/// The kind of error that keeps a configuration from being applied.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ApplyError {
    /// No error, or a transient one.
    #[default]
    None,
    /// The machine is unreachable over SSH.
    Unreachable,
    /// The attempt is suspended until it gets a new permit.
    NotPermitted,
    /// The activation failed, or the host rolled back. The activation is retried automatically.
    NotActivated,
    /// The configuration is not retried until something changes.
    Stalled,
}

impl ApplyError {
    /// Whether an attempt has failed.
    pub fn is_failure(self) -> bool {
        matches!(self, Self::NotActivated | Self::Stalled)
    }
}

/// The state of a machine's Node. For a control plane that registers none, the state of its etcd member
/// or its API server takes the place of the Node's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeState {
    /// The workload cluster cannot be queried yet.
    NotQueried,
    /// The Node is Ready.
    Ready,
    /// The machine has no Node. The text lists the names that NICO looked for, and the Nodes that are
    /// not named after any Machine.
    Missing(String),
    /// The Node is not Ready, for the given reason.
    NotReady(String),
    /// The workload cluster is unreachable, and this process has never seen the Node.
    Unknown {
        /// Whether the machine is presumed to be ready, according to the last status.
        was_ready: bool,
    },
}

impl MachineState {
    /// Whether the machine is ready: it runs its last activated configuration, is not in the middle
    /// of a change, and, once the workload cluster can be queried, has a Ready Node.
    pub fn is_ready(&self) -> bool {
        use ConfigurationState::{Absent, Applied, Behind, New, Removing, Staged, Staging};
        let runs_something = match self.configuration {
            Applied | Staging(_) | Staged(_) => true,
            Absent | Removing | New(_) | Behind(_) => false,
        };
        // The status keeps the last known state during an outage. Rules read the facts instead.
        let appears_ready = matches!(
            self.node,
            NodeState::NotQueried | NodeState::Ready | NodeState::Unknown { was_ready: true }
        );
        runs_something
            && appears_ready
            && self.is_verified()
            && self.host.api_problem().is_none()
            && !self.join.is_needed
    }

    /// Whether the machine runs the desired revision, and its host waits for credentials to join.
    pub fn awaits_join(&self) -> bool {
        self.join.is_needed && self.is_up_to_date()
    }

    /// Whether the cluster has a record of the machine: a Node, or what takes its place.
    pub fn is_registered(&self) -> bool {
        match self.host.is_nodeless {
            true => matches!(self.node, NodeState::Ready | NodeState::NotReady(_)),
            false => self.observed_node.is_some(),
        }
    }

    /// The Kubernetes version that the machine runs.
    pub fn kubernetes_version(&self) -> Option<&str> {
        match self.host.is_nodeless {
            true => self.host.version.as_deref(),
            false => self.observed_node.as_ref()?.kubelet_version.as_deref(),
        }
    }

    /// Whether the machine is ready and runs the desired revision.
    pub fn is_current(&self) -> bool {
        self.is_up_to_date() && self.is_ready()
    }

    /// Whether the machine runs the desired revision.
    pub fn is_up_to_date(&self) -> bool {
        self.updated && self.configuration == ConfigurationState::Applied && !self.has_drifted
    }

    /// Whether the machine has passed the health check of its last change. Until the workload cluster
    /// is first reachable, an applied configuration is the only evidence.
    pub(super) fn is_verified(&self) -> bool {
        self.annotations.changing_since.is_none()
            || match self.node {
                NodeState::NotQueried => self.configuration == ConfigurationState::Applied,
                _ => self.is_fresh && self.annotations.health_check.has_passed(),
            }
    }

    /// Whether the machine needs another join target before its next change.
    pub fn has_stale_join_target(&self) -> bool {
        let runs_something = match &self.configuration {
            ConfigurationState::Applied => true,
            // A new spec would retry the failed activation outside the machine's turn.
            ConfigurationState::Behind(progress) => !progress.error.is_failure(),
            _ => false,
        };
        // The repair of drift brings the desired join target with it.
        let is_left_alone = self.updated && !self.is_on_hold && !self.has_drifted;
        self.disk.has_old_join_target && is_left_alone && runs_something
    }

    /// The reason why the machine is not ready; `None` if it is ready. The caller prepends the
    /// machine's name.
    pub fn waits_for(&self) -> Option<String> {
        match &self.configuration {
            ConfigurationState::Absent => Some("has no configuration yet".to_owned()),
            ConfigurationState::Removing => Some("is being reset".to_owned()),
            ConfigurationState::New(state) | ConfigurationState::Behind(state) => {
                Some(state.message.clone())
            }
            _ if self.join.is_needed => self.join.waits_for(),
            _ if self.join.hook_error.is_some() && !self.is_ready() => self.join.waits_for(),
            ConfigurationState::Staging(_)
            | ConfigurationState::Staged(_)
            | ConfigurationState::Applied => match &self.node {
                NodeState::NotQueried
                | NodeState::Ready
                | NodeState::Unknown { was_ready: true } => match self.host.api_problem() {
                    Some(cause) => Some(format!("has an API server that is not ready: {cause}")),
                    None => (!self.is_verified())
                        .then(|| "has not passed the health check after its change".to_owned()),
                },
                NodeState::Unknown { was_ready: false } => {
                    Some("has a Node whose state is unknown".to_owned())
                }
                NodeState::Missing(cause) if self.host.is_nodeless => Some(cause.clone()),
                NodeState::NotReady(cause) if self.host.is_nodeless => {
                    Some(format!("is not ready: {cause}"))
                }
                NodeState::Missing(search) => Some(format!(
                    "has no Node in the workload cluster yet ({search})"
                )),
                NodeState::NotReady(message) => Some(format!("Node is not Ready: {message}")),
            },
        }
    }

    /// The status of the configuration while its current spec is neither staged nor applied.
    pub fn progress(&self) -> Option<&Progress> {
        match &self.configuration {
            ConfigurationState::New(progress)
            | ConfigurationState::Staging(progress)
            | ConfigurationState::Behind(progress) => Some(progress),
            _ => None,
        }
    }

    /// Counts a suspended attempt as running if it has a valid permit, which its status does not show yet.
    pub(super) fn at(mut self, now: Timestamp) -> Self {
        if let ConfigurationState::New(progress) | ConfigurationState::Behind(progress) =
            &mut self.configuration
            && progress.error == ApplyError::NotPermitted
            && self.permit_expires > Some(now)
        {
            progress.error = ApplyError::None;
        }
        self
    }

    /// Whether an attempt to apply the configuration is suspended for lack of a permit.
    pub(super) fn awaits_permit(&self) -> bool {
        self.progress()
            .is_some_and(|it| it.error == ApplyError::NotPermitted)
    }

    /// Whether activating the staged system would leave the running system unchanged. A new join token
    /// restarts Kubernetes even if the token is not part of the system.
    pub fn keeps_its_system(&self) -> bool {
        matches!(&self.configuration, ConfigurationState::Staged(staged) if staged.is_running)
            && !self.has_old_token
    }

    /// Whether the machine's configuration is stalled: it is not retried until something changes.
    pub fn is_stalled(&self) -> bool {
        self.progress()
            .is_some_and(|progress| progress.error == ApplyError::Stalled)
    }
}

/// Determines the state of a machine. `desired` is its desired configuration, if that is known.
pub fn machine_state(
    inventory: &Inventory<'_>,
    machine: &MachineName,
    role: Role,
    desired: Option<&NixosConfiguration>,
) -> MachineState {
    let (observed, view) = (inventory.observed, inventory.get(machine));
    let existing = view.configuration;
    let updated = match (existing, desired) {
        (Some(existing), Some(desired)) => is_same_revision(&existing.spec, &desired.spec),
        (existing, _) => existing.is_some(),
    };
    let annotations = existing.map(RolloutAnnotations::of).unwrap_or_default();
    let is_untouched =
        |existing: &&NixosConfiguration| existing.spec.hold && annotations.changing_since.is_none();
    let runs_desired = existing
        .filter(is_untouched)
        .and_then(|_| Some((annotations.previous()?, desired?)))
        .is_some_and(|(runs, desired)| is_same_revision(&runs, &desired.spec));
    let status = existing.and_then(|existing| existing.status.as_ref());
    let applied = status.and_then(|status| status.applied_commit.as_ref());
    let node = node_state(inventory, machine);
    let host = Host::of(inventory, machine);
    let configuration = match existing {
        None => ConfigurationState::Absent,
        Some(existing) if observed.is_being_removed(existing) => ConfigurationState::Removing,
        Some(existing) => configuration_state(existing),
    };
    let mut state = MachineState {
        facts: Facts::default(),
        permit_expires: existing.and_then(permit_expiry),
        join: JoinState::of(inventory, machine, &node),
        disk: disk::of(inventory, machine, desired, &node),
        machine: machine.clone(),
        role,
        configuration,
        updated,
        has_drifted: existing.is_some_and(drift::is_reported),
        references_secret_directly: existing.zip(desired).is_some_and(|(existing, desired)| {
            references_secret_directly(&existing.spec, &desired.spec)
        }),
        has_old_token: existing.is_some_and(|existing| has_old_token(observed, existing)),
        runs_desired,
        runs_commit: desired.is_some_and(|desired| Some(&desired.spec.reference) == applied),

        node,
        is_fresh: !matches!(observed.workload, Workload::Unreachable { .. }),
        is_on_hold: existing.is_some_and(|existing| existing.spec.hold),
        observed_node: view.node.cloned(),
        awaits_reboot: status.is_some_and(|status| status.running_system_path.is_some()),
        host,

        operations: view
            .operations
            .iter()
            .copied()
            .filter_map(Operation::of)
            .collect(),
        annotations,
    };
    state.facts = inventory.derive_facts(&state);
    // Once a machine has joined, any activation after its first one is an update.
    if let (Some(existing), ConfigurationState::New(progress)) = (existing, &state.configuration) {
        let is_first = updated
            && !existing.spec.hold
            && !progress.error.is_failure()
            && state.annotations.previous.is_none();
        if state.facts.has_joined == Truth::Yes && !is_first {
            state.configuration = state_of(existing, true);
        }
    }
    state
}

fn has_old_token(observed: &Observed, existing: &NixosConfiguration) -> bool {
    let secret = naming::join_token(&observed.name());
    let desired = observed.secrets.copy_to_deliver(&secret);
    // Configurations from earlier versions of NICO reference the Secret itself.
    desired.is_some_and(|desired| !runs_with(existing, desired) && !runs_with(existing, &secret))
}

/// The control plane nodes that may have a kubeconfig, in the order in which to try them: those that have
/// joined or, if their configurations were lost as well, those that may have.
pub fn kubeconfig_sources(
    inventory: &Inventory<'_>,
    control_plane: &[MachineName],
) -> Vec<MachineName> {
    let with = |truth| {
        let all = control_plane.iter();
        Vec::from_iter(
            all.filter(|it| inventory.facts(it).has_joined == truth)
                .cloned(),
        )
    };
    let joined = with(Truth::Yes);
    match joined.is_empty() && inventory.observed.has_responded() {
        true => with(Truth::Unknown),
        false => joined,
    }
}

/// Whether the machine runs the current spec of `existing`.
pub fn is_applied(existing: &NixosConfiguration) -> bool {
    configuration_state(existing) == ConfigurationState::Applied
}

/// Whether the configuration has ever been applied to its machine.
pub fn has_run(existing: &NixosConfiguration) -> bool {
    let status = existing.status.as_ref();
    status.is_some_and(|status| status.applied_commit.is_some())
        || existing.annotations().contains_key(RESTORED)
}

/// The progress of a configuration on its machine.
pub fn configuration_state(existing: &NixosConfiguration) -> ConfigurationState {
    state_of(existing, has_run(existing))
}

fn state_of(existing: &NixosConfiguration, ever_ran: bool) -> ConfigurationState {
    if existing.is_removal_approved() {
        return ConfigurationState::Removing;
    }
    let status = existing.status.clone().unwrap_or_default();
    let is_about_this_spec = status.observed_generation.is_some()
        && status.observed_generation == existing.metadata.generation;
    let ready = condition::find(&status.conditions, READY).filter(|_| is_about_this_spec);
    if ready.is_some_and(|ready| ready.status == "True") || drift::awaits_repair(existing) {
        return ConfigurationState::Applied;
    }
    let has_reason = |reason: Reason| ready.is_some_and(|ready| ready.reason == reason.as_str());
    if existing.spec.hold && ever_ran && has_reason(Reason::Staged) {
        let activation = existing.spec.activation.as_ref();
        let is_reboot_due = status.reboot_required == Some(true)
            && activation.is_some_and(|it| it.reboot != RebootPolicy::Never);
        return ConfigurationState::Staged(match status.staged {
            Some(staged) => StagedRevision {
                is_running: !is_reboot_due
                    && !drift::is_reported(existing)
                    && status.system_path.as_ref() == Some(&staged.system_path),
                kubernetes_version: staged.kubernetes_version,
            },
            None => StagedRevision::default(),
        });
    }
    let attempt = status.last_attempt.as_ref().filter(|_| is_about_this_spec);
    let is_rolled_back = attempt.is_some_and(|it| it.outcome == Some(Outcome::RolledBack));
    let progress = Progress {
        message: match ready {
            Some(ready) => format!("{}: {}", ready.reason, ready.message),
            None => "configuration has not been reconciled yet".to_owned(),
        },
        step: attempt.and_then(|attempt| attempt.step),
        error: if is_about_this_spec && condition::is_true(&status.conditions, STALLED) {
            ApplyError::Stalled
        } else if has_reason(Reason::PermitExpired) {
            ApplyError::NotPermitted
        } else if has_reason(Reason::MachineNotReachable) {
            ApplyError::Unreachable
        } else if [
            Reason::ActivationFailed,
            Reason::RolledBack,
            Reason::NotConfirmed,
        ]
        .into_iter()
        .any(has_reason)
            || is_rolled_back && !existing.spec.hold
        {
            ApplyError::NotActivated
        } else {
            ApplyError::None
        },
    };
    match (ever_ran, existing.spec.hold) {
        (true, true) => ConfigurationState::Staging(progress),
        (true, false) => ConfigurationState::Behind(progress),
        (false, _) => ConfigurationState::New(progress),
    }
}

fn node_state(inventory: &Inventory<'_>, name: &MachineName) -> NodeState {
    let observed = inventory.observed;
    // During an outage, the host itself is the only current source for the state of a worker.
    let is_down = |host: &Inspection| host.service == Service::Stopped;
    if matches!(observed.workload, Workload::Unreachable { .. })
        && observed.worker_inspections.get(name).is_some_and(is_down)
    {
        return NodeState::NotReady("Kubernetes is not running on the host".to_owned());
    }
    let is_new = matches!(observed.workload, Workload::NotQueried);
    if inventory.get(name).is_nodeless && !is_new {
        return nodeless::state(inventory, name);
    }
    let Some(nodes) = inventory.nodes else {
        return match observed.workload {
            Workload::NotQueried => NodeState::NotQueried,
            _ => NodeState::Unknown {
                // A status from a long outage counts no Node as ready, which is no evidence that it is down.
                was_ready: was_ready(observed, name)
                    || observed.was_long_unreachable()
                        && inventory.get(name).configuration.is_some_and(has_run),
            },
        };
    };
    match inventory.get(name).node {
        None => NodeState::Missing(describe_search(observed, nodes, name)),
        Some(node) if node.ready => NodeState::Ready,
        Some(node) if inventory.get(name).has_new_machine_id() => {
            let advice = match inventory.get(name).claim {
                Some(Role::Worker) => "; if the cluster rejects its kubelet, delete the Node",
                _ => "",
            };
            NodeState::NotReady(format!(
                "{} (the host has a new /etc/machine-id, but NICO keeps the Node unless the host has no data of the cluster{advice})",
                node.message
            ))
        }
        Some(node) => NodeState::NotReady(node.message.clone()),
    }
}

fn was_ready(observed: &Observed, name: &MachineName) -> bool {
    observed.cluster.status.as_ref().is_some_and(|status| {
        [&status.control_plane, &status.data_plane]
            .into_iter()
            .flatten()
            .any(|plane| {
                plane
                    .ready_machines
                    .iter()
                    .any(|ready| ready == name.as_str())
            })
    })
}

#[cfg(test)]
mod tests;
