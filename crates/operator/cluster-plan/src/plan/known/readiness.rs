//! Determines the state and readiness of each machine of a cluster.

use k8s_openapi::jiff::Timestamp;
use nico_api::node_change::health_check::Watch;
use nico_api::node_change::{Drain, DrainKind, NodeChange};

use nico_api::NixosConfiguration;
use nico_api::names::MachineName;

use super::placement::Placement;
use super::revision::{
    has_deferred_reboot, is_same_except_members, is_same_revision, may_reboot,
    references_secret_directly,
};
use crate::naming;
use crate::observed::{Node, Observed, Workload};
use crate::role::Role;
use crate::secrets::{active_spec, references};

use super::disruptive_operation::Operation;
use super::evidence::Evidence;
use super::facts::{Facts, Truth};
use super::host::{ControlPlane, Host};
use super::inventory::Inventory;
use super::join::JoinState;
use super::node_state::node_state;
use super::place::Departure;
use super::progress::state_of;
use super::{disk, drift};

use super::version::Version;

pub use super::disk::EmptyDisk;
pub use super::node_state::NodeState;
pub use super::progress::{
    ApplyError, ConfigurationState, Progress, StagedRevision, configuration_state, has_run,
    is_applied,
};

/// The state of one machine of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MachineState {
    /// The machine.
    pub machine: MachineName,
    /// The machine's role in the cluster.
    pub role: Role,
    /// The failure domain, the group and the settings of the Node.
    pub(crate) placement: Placement,
    /// The conclusions from the observations of the machine.
    pub(crate) facts: Facts,
    /// The reason why the machine is leaving the cluster, if it is.
    pub(crate) departure: Option<Departure>,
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
    /// Whether the machine has been sent from another commit to the desired one, and only the members have changed since.
    pub(crate) has_old_members: bool,
    /// Whether the machine joins with the last proven commit, in place of the desired one.
    pub(crate) joins_with_proven_commit: bool,
    /// Whether the machine has activated that commit as its first, and still runs it.
    pub(crate) has_joined_with_proven_commit: bool,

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
    /// Whether the machine is a worker that has to restart to read new settings from the control plane.
    pub(crate) has_old_settings: bool,
    /// Whether the machine needs a reboot to start running the applied system.
    pub awaits_reboot: bool,
    /// Whether the machine's next activation may reboot it.
    pub may_reboot: bool,
    /// Whether the machine needs a reboot that its configuration does not allow.
    pub has_deferred_reboot: bool,
    /// The state of the machine's host.
    pub host: Host,
    /// The progress of the join, if the host needs credentials for it.
    pub join: JoinState,
    /// The operations on the machine that need approval, oldest first.
    pub operations: Vec<Operation>,
    /// The record of the change on the machine's configuration.
    pub record: NodeChange,
}

impl MachineState {
    /// Whether the machine is ready: it runs its last activated configuration, is not in the middle
    /// of a change, and, once the workload cluster can be queried, has a Ready Node.
    ///
    /// The status keeps this last known state during an outage. Rules read the facts instead.
    pub fn is_ready(&self) -> bool {
        let appears_ready = matches!(
            self.node,
            NodeState::NotQueried | NodeState::Ready | NodeState::Unknown { was_ready: true }
        );
        self.runs_configuration()
            && appears_ready
            && self.is_verified()
            && !self.host.control_plane.has_failed()
    }

    pub(crate) fn is_control_plane(&self) -> bool {
        self.role == Role::ControlPlane
    }

    /// Whether the last activation has succeeded, and the host needs no credentials to join.
    pub(crate) fn runs_configuration(&self) -> bool {
        use ConfigurationState::{Absent, Applied, Behind, New, Removing, Staged, Staging};
        match self.configuration {
            Applied | Staging(_) | Staged(_) => !self.join.is_needed,
            Behind(_) if self.host.is_recording => !self.join.is_needed,
            Absent | Removing | New(_) | Behind(_) => false,
        }
    }

    /// The reason why the host's API server is not ready; `None` if it is ready or cannot be checked.
    pub(crate) fn api_problem(&self) -> Option<&str> {
        (self.host.control_plane == ControlPlane::ApiServerFails).then_some(&self.host.problem)
    }

    /// The problem of the host's controller manager, scheduler or virtual IP.
    pub(crate) fn component_problem(&self) -> Option<&str> {
        (self.host.control_plane == ControlPlane::ComponentFails).then_some(&self.host.problem)
    }

    /// Whether the machine serves with the configuration that it activated last.
    pub(crate) fn is_settled(&self) -> bool {
        self.runs_configuration() && self.facts.is_serving()
    }

    /// Whether the machine's components can be the baseline of its next health check. On a machine that needs
    /// repair, their state is stale or already broken, and the repair must not wait for it.
    pub(crate) fn is_comparable(&self) -> bool {
        self.facts.serves == Truth::Yes && self.runs_configuration()
    }

    /// Whether the machine runs the desired revision, and its host waits for credentials to join.
    pub(crate) fn awaits_join(&self) -> bool {
        self.join.is_needed && self.is_up_to_date()
    }

    /// Whether the machine waits for credentials after a restore, and joins with whichever system it runs.
    pub(crate) fn awaits_rejoin(&self) -> bool {
        self.join.is_needed && self.host.is_emptied && !self.is_applying() && !self.is_starting()
    }

    /// Whether the host has to be activated again before it can join after a restore.
    pub(crate) fn lacks_system(&self) -> bool {
        self.host.is_emptied && self.has_drifted
    }

    /// Whether the cluster has a record of the machine: a Node, or what takes its place.
    pub(crate) fn is_registered(&self) -> bool {
        match self.host.is_nodeless {
            true => matches!(self.node, NodeState::Ready | NodeState::NotReady(_)),
            false => self.observed_node.is_some(),
        }
    }

    /// The drain of the machine's Node, if NICO has started one.
    pub(crate) fn drain(&self) -> Option<&Drain> {
        self.observed_node.as_ref()?.drain.as_ref()
    }

    pub(crate) fn is_drained_for(&self, kind: DrainKind<'_>) -> bool {
        self.drain().is_some_and(|it| it.kind() == kind)
    }

    /// The watch over the machine's update in the current rollout.
    pub(crate) fn watch(&self) -> Option<&Watch> {
        self.record.health_check.watch.as_deref()
    }

    pub(crate) fn has_node_named(&self, name: &str) -> bool {
        self.observed_node.iter().any(|node| node.name == name)
    }

    /// Whether the machine's rollout has ended, and its watch has not.
    pub(crate) fn is_watched_after_rollout(&self) -> bool {
        self.watch().is_some_and(|it| it.until.is_some())
    }

    /// The Kubernetes version that the machine runs.
    pub fn kubernetes_version(&self) -> Option<&str> {
        match self.host.is_nodeless {
            true => self.host.version.as_deref(),
            false => self.observed_node.as_ref()?.kubelet_version.as_deref(),
        }
    }

    /// The running and the staged Kubernetes version; `None` if nothing is staged, or a version is unknown.
    pub(crate) fn version_change(&self) -> Option<(Version, Version)> {
        let ConfigurationState::Staged(staged) = &self.configuration else {
            return None;
        };
        let staged = Version::read(staged.kubernetes_version.as_deref()?)?;
        Some((Version::read(self.kubernetes_version()?)?, staged))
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
    pub(crate) fn is_verified(&self) -> bool {
        self.record.changing_since.is_none()
            || match self.node {
                NodeState::NotQueried => self.configuration == ConfigurationState::Applied,
                _ => self.is_fresh && self.record.health_check.has_passed(),
            }
    }

    /// Whether a change has started, and its health check has not passed.
    pub(crate) fn awaits_health_check(&self) -> bool {
        self.record.changing_since.is_some() && !self.record.health_check.has_passed()
    }

    /// Whether the machine needs another join target before its next change.
    pub(crate) fn has_stale_join_target(&self) -> bool {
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
                Some(state.to_string())
            }
            _ if self.join.is_needed => self.join.waits_for(),
            _ if self.join.hook_error.is_some() && !self.is_ready() => self.join.waits_for(),
            ConfigurationState::Staging(_)
            | ConfigurationState::Staged(_)
            | ConfigurationState::Applied => match &self.node {
                NodeState::NotQueried
                | NodeState::Ready
                | NodeState::Unknown { was_ready: true } => {
                    match (self.api_problem(), self.component_problem()) {
                        (Some(cause), _) => {
                            Some(format!("has an API server that is not ready: {cause}"))
                        }
                        (None, Some(cause)) => Some(format!("is not ready: {cause}")),
                        (None, None) => (!self.is_verified())
                            .then(|| "has not passed the health check after its change".to_owned()),
                    }
                }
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
    pub(crate) fn at(mut self, now: Timestamp) -> Self {
        if let ConfigurationState::New(progress) | ConfigurationState::Behind(progress) =
            &mut self.configuration
            && progress.error == ApplyError::NotPermitted
            && self.record.permit > Some(now)
        {
            progress.error = ApplyError::None;
        }
        self
    }

    /// Whether a machine that has run a configuration is applying a new spec, so far without an error.
    pub(crate) fn is_applying(&self) -> bool {
        matches!(&self.configuration, ConfigurationState::Behind(it) if it.error == ApplyError::None)
    }

    /// Whether the first configuration is being staged or activated, so far without an error.
    pub(crate) fn is_starting(&self) -> bool {
        matches!(&self.configuration, ConfigurationState::New(it) if it.error == ApplyError::None)
    }

    /// Whether the configuration is being removed from the host.
    pub(crate) fn is_being_removed(&self) -> bool {
        self.configuration == ConfigurationState::Removing
    }

    /// Whether the activation of the current spec has failed.
    pub(crate) fn has_failed(&self) -> bool {
        !self.is_on_hold && self.progress().is_some_and(|it| it.error.is_failure())
    }

    /// Whether an attempt to apply the configuration is suspended for lack of a permit.
    pub(crate) fn awaits_permit(&self) -> bool {
        self.progress()
            .is_some_and(|it| it.error == ApplyError::NotPermitted)
    }

    /// Whether the configuration specifies the desired revision, and may be activated.
    pub(crate) fn is_released(&self) -> bool {
        self.updated && !self.is_on_hold && !self.awaits_permit()
    }

    /// Whether the machine has no configuration, although it may have joined.
    pub(crate) fn may_have_lost_configuration(&self) -> bool {
        self.configuration == ConfigurationState::Absent && self.facts.has_joined != Truth::No
    }

    /// Whether activating the staged system would leave the running system unchanged. A new join token
    /// restarts Kubernetes even if the token is not part of the system.
    pub fn keeps_its_system(&self) -> bool {
        matches!(&self.configuration, ConfigurationState::Staged(staged) if staged.is_running)
            && !self.has_old_token
            && !self.has_old_settings
    }

    /// Whether the staged revision changes nothing on a machine that is in no change.
    pub(crate) fn is_unchanged(&self) -> bool {
        matches!(&self.configuration, ConfigurationState::Staged(it) if it.is_unchanged)
            && self.keeps_its_system()
            && self.record.changing_since.is_none()
            && self.record.previous.is_some()
            && self.facts.is_serving()
    }

    /// Whether the machine's configuration is stalled: it is not retried until something changes.
    pub fn is_stalled(&self) -> bool {
        self.progress()
            .is_some_and(|progress| progress.error == ApplyError::Stalled)
    }

    /// The group and the failure domain of a worker. Workers are updated in the order of this key.
    pub fn batch(&self) -> Option<(usize, Option<&str>)> {
        (self.role == Role::Worker).then(|| self.placement.key())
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
        (Some(existing), Some(desired)) => {
            // A staged reboot is withdrawn when its window closes.
            let is_withdrawn =
                existing.spec.hold && may_reboot(&existing.spec) && !may_reboot(&desired.spec);
            is_same_revision(&existing.spec, &desired.spec) && !is_withdrawn
        }
        (existing, _) => existing.is_some(),
    };
    let record = existing.map_or_default(NodeChange::of);
    let is_untouched =
        |existing: &&NixosConfiguration| existing.spec.hold && record.changing_since.is_none();
    let runs_desired = existing
        .filter(is_untouched)
        .and_then(|_| Some((record.previous.as_ref()?, desired?)))
        .is_some_and(|(runs, desired)| is_same_revision(runs, &desired.spec));
    let has_old_members = existing.zip(desired).is_some_and(|(existing, desired)| {
        !updated
            && !existing.spec.hold
            && record
                .previous
                .iter()
                .any(|it| it.reference != existing.spec.reference)
            && is_same_except_members(&existing.spec, &desired.spec)
    });
    let status = existing.and_then(|existing| existing.status.as_ref());
    let applied = status.and_then(|status| status.applied_commit.as_ref());
    let node = node_state(inventory, machine);
    let evidence = Evidence::of(inventory, machine);
    let configuration = match existing {
        None => ConfigurationState::Absent,
        Some(existing) if observed.is_being_removed(existing) => ConfigurationState::Removing,
        Some(existing) => configuration_state(existing),
    };
    let mut state = MachineState {
        facts: Facts::default(),
        departure: None,
        placement: view
            .machine
            .map_or_default(|it| Placement::of(&observed.cluster, it, role)),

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
        has_old_token: existing.is_some_and(|existing| has_old_token(observed, existing, &record)),
        has_old_settings: false,
        runs_desired,
        has_old_members,
        joins_with_proven_commit: false,
        has_joined_with_proven_commit: false,
        runs_commit: desired.is_some_and(|desired| Some(&desired.spec.reference) == applied),

        node,
        is_fresh: !matches!(observed.workload, Workload::Unreachable { .. }),
        is_on_hold: existing.is_some_and(|existing| existing.spec.hold),
        observed_node: view.node.cloned(),
        awaits_reboot: status.is_some_and(|status| status.running_system_path.is_some()),
        may_reboot: desired.is_some_and(|it| may_reboot(&it.spec)),
        has_deferred_reboot: has_deferred_reboot(view),
        host: Host::of(inventory, machine, &evidence),
        operations: view
            .operations
            .iter()
            .copied()
            .filter_map(Operation::of)
            .collect(),
        record,
    };
    state.facts = inventory.derive_facts(&state, &evidence);
    // Once a machine has joined, any activation after its first one is an update.
    if let (Some(existing), ConfigurationState::New(progress)) = (existing, &state.configuration) {
        let is_first = updated
            && !existing.spec.hold
            && !progress.error.is_failure()
            && state.record.previous.is_none();
        if state.facts.has_joined == Truth::Yes && !is_first {
            state.configuration = state_of(existing, true);
        }
    }
    state
}

fn has_old_token(observed: &Observed, existing: &NixosConfiguration, record: &NodeChange) -> bool {
    let secret = naming::join_token(&observed.name());
    let desired = observed.secrets.copy_to_deliver(&secret);
    // Configurations from earlier versions of NICO reference the Secret itself.
    let runs = active_spec(existing, record);
    desired.is_some_and(|desired| !references(runs, desired) && !references(runs, &secret))
}

#[cfg(test)]
mod tests;
