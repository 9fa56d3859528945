//! The actions that the planner returns. Each carries all the data needed to execute it.

mod causes;
mod description;
mod node_edit;

use k8s_openapi::jiff::Timestamp;
use nico_api::kubernetes_cluster::Stop;
use nico_api::names::MachineName;
use nico_api::node_change::Failure;
use nico_api::remediation::Record;
use nico_api::{EtcdBackup, MachineOperation, NixosConfiguration};
use nico_distribution::Tokens;

use crate::kubeconfig::Kubeconfig;
use crate::observed::ObjectVersion;
use crate::role::Role;

pub use causes::{Cause, Need, NodeRemoval};
pub use description::Description;
pub use node_edit::NodeEdit;

/// One idempotent change to the management cluster or the workload cluster.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Adds the finalizer to the cluster. Runs first, so that a deletion leaves nothing behind.
    AddFinalizer,
    /// Removes the annotation of a rollback that is over, unless the cluster has changed since it was read.
    EndRollback,
    /// Reduces the approved removals to those of these Machines, unless the cluster has changed since it was read.
    KeepApprovals(Vec<String>),
    /// Adopts a NixosConfiguration that the cluster created before it was restored from a backup.
    Adopt {
        /// The NixosConfiguration.
        orphan: ObjectVersion,
        /// Whether the machine is believed to have run this configuration.
        ran: bool,
    },
    /// Sets the cluster as the owner of a Secret, or removes the owner reference.
    SetSecretOwner {
        /// The Secret.
        secret: ObjectVersion,
        /// Whether the Secret should have an owner reference.
        owned: bool,
    },
    /// Claims a Machine, unless it has changed since it was read.
    Claim {
        /// The machine.
        machine: MachineName,
        /// The machine's role in the cluster.
        role: Role,
        /// The Machine's observed resourceVersion.
        version: String,
    },
    /// Releases the claim on a Machine, unless it has changed since it was read.
    Release {
        /// The machine.
        machine: MachineName,
        /// The Machine's observed resourceVersion.
        version: String,
    },
    /// Creates the join token Secret, unless it exists.
    CreateJoinToken,
    /// Creates the join token Secret with the tokens that a host already has.
    RecoverJoinToken {
        /// The machine that has the tokens.
        machine: MachineName,
        /// The tokens.
        tokens: Tokens,
    },
    /// Recreates a deleted join token Secret from its copy.
    RestoreJoinToken {
        /// Name of the copy.
        copy: String,
    },
    /// Creates an immutable copy of a Secret, with only the keys that machines use. The copy is
    /// created only if the content of those keys still matches the hash in the copy's name.
    CopySecret {
        /// Name of the Secret.
        secret: String,
        /// Name of the copy.
        copy: String,
    },
    /// Creates the immutable Secret with a machine's own SSH key, if `login` has not changed since it was read.
    CreateMachineKey {
        /// The machine.
        machine: MachineName,
        /// Name of the Secret from which the key is derived.
        login: String,
        /// Name of the new Secret.
        copy: String,
    },
    /// Creates the NixosConfiguration of a machine.
    CreateConfiguration(Box<NixosConfiguration>),
    /// Removes the finalizer from a deleted NixosConfiguration, unless the object has changed since it was read.
    DiscardConfiguration(ObjectVersion),
    /// Creates the copy of a discarded NixosConfiguration, with its status.
    RecreateConfiguration(Box<NixosConfiguration>),
    /// Updates the NixosConfiguration of a machine to the desired revision.
    UpdateConfiguration(Box<NixosConfiguration>),
    /// Stages the desired revision on a machine without activating it.
    StageConfiguration(Box<NixosConfiguration>),
    /// Updates a machine's join target: the control plane node that it joins after a reinstall.
    UpdateJoinTarget(Box<NixosConfiguration>),
    /// Gives a NixosConfiguration that has not been activated yet a new permit.
    RenewPermit(Box<NixosConfiguration>),
    /// Stores the progress of a machine's health check on its NixosConfiguration.
    RecordHealth(Box<NixosConfiguration>),
    /// Removes the rollout annotations once the machine is healthy again.
    CompleteUpdate(Box<NixosConfiguration>),
    /// Removes the previous spec from a machine once its rollout has ended.
    ForgetPreviousSpec(Box<NixosConfiguration>),
    /// Rolls a machine back to its previous configuration after a failed update.
    RollBackConfiguration {
        /// The previous configuration, with the rollout annotations.
        configuration: Box<NixosConfiguration>,
        /// The failure that caused the rollback.
        failure: Failure,
    },
    /// Records a rollout failure on a machine without rolling it back.
    RecordFailure {
        /// The machine's configuration, with the rollout annotations.
        configuration: Box<NixosConfiguration>,
        /// The failure to record.
        failure: Failure,
    },
    /// Retries a machine's first NixosConfiguration after it has stalled, by copying the cluster's
    /// `reconcile-at` annotation to it.
    RetryConfiguration {
        /// The machine.
        machine: MachineName,
        /// Name of the NixosConfiguration.
        name: String,
        /// The value of the annotation.
        request: String,
    },
    /// Ends a trial boot: its system becomes the default, or the host reboots into the previous one.
    EndTrial {
        /// The machine.
        machine: MachineName,
        /// Name of the NixosConfiguration.
        name: String,
        /// The ID of the boot.
        boot_id: String,
        /// Whether the node is healthy.
        has_passed: bool,
    },
    /// Sets or removes the commit from which a leaving machine gets its reset system in place of its own.
    ChooseReset {
        /// The machine.
        machine: MachineName,
        /// Name of the NixosConfiguration.
        name: String,
        /// The commit.
        commit: Option<String>,
    },
    /// Has the reset system of a leaving machine staged, because Git may be unavailable after its drain.
    StageReset {
        /// The machine.
        machine: MachineName,
        /// Name of the NixosConfiguration.
        name: String,
        /// Its generation.
        generation: i64,
    },
    /// Sets or removes the `paused` annotation of a NixosConfiguration. A configuration that has never been
    /// applied needs no turn, so only this annotation keeps it from changing its machine.
    PauseConfiguration {
        /// The machine.
        machine: MachineName,
        /// Name of the NixosConfiguration.
        name: String,
        /// Whether the annotation is set.
        paused: bool,
    },
    /// Cordons a Node of the workload cluster and annotates it as being drained.
    DrainNode {
        /// The machine.
        machine: MachineName,
        /// Name of the Node.
        node: String,
        /// The start time of the drain.
        since: Timestamp,
        /// The hash that identifies the rollout.
        attempt: String,
        /// Whether the Node has to be cordoned; false if it already is.
        cordon: bool,
    },
    /// Evicts a Pod of the workload cluster.
    EvictPod {
        /// The machine.
        machine: MachineName,
        /// Namespace of the Pod.
        namespace: String,
        /// Name of the Pod.
        name: String,
        /// The Pod's uid, so that a new Pod with the same name is not evicted.
        uid: String,
    },
    /// Removes the drain annotations from a Node, and uncordons it if NICO cordoned it.
    RestoreNode {
        /// The machine.
        machine: MachineName,
        /// Name of the Node.
        node: String,
        /// Whether to uncordon the Node.
        uncordon: bool,
    },
    /// Changes the labels, annotations and taints of a Node.
    EditNode {
        /// The machine.
        machine: MachineName,
        /// Name of the Node.
        node: String,
        /// The changes.
        edit: NodeEdit,
    },
    /// Deletes a Node from the workload cluster.
    DeleteNode {
        /// The machine.
        machine: MachineName,
        /// Name of the Node.
        node: String,
        /// The Node's uid, so that a new Node with the same name is not deleted.
        uid: String,
        /// The reason for the deletion.
        cause: NodeRemoval,
        /// The expiry of the permit.
        expires: Timestamp,
    },
    /// Deletes the node password that k3s or RKE2 still stores for a machine without a Node.
    DeleteNodePassword {
        /// The machine.
        machine: MachineName,
        /// Name of the Secret in `kube-system`.
        name: String,
        /// The Secret's uid.
        uid: String,
    },
    /// Creates a MachineOperation that removes an etcd member.
    RemoveEtcdMember {
        /// The operation, which runs on one of the remaining control plane nodes.
        operation: Box<MachineOperation>,
        /// The member's name.
        member: String,
    },
    /// Deletes the objects that k0s keeps for a controller whose etcd member has been removed.
    DeleteEtcdObject {
        /// Name of the `EtcdMember`, and of the controller's `ControlNode`.
        name: String,
        /// The uid of the `EtcdMember`.
        uid: String,
    },
    /// Creates a MachineOperation that joins a machine to the cluster.
    RequestJoin {
        /// The machine.
        machine: MachineName,
        /// The control plane node that creates the credentials.
        through: MachineName,
        /// The operation.
        operation: Box<MachineOperation>,
    },
    /// Creates an approved MachineOperation that restarts Kubernetes on a machine, or reboots it.
    RequestRestart {
        /// The machine.
        machine: MachineName,
        /// The operation.
        operation: Box<MachineOperation>,
    },
    /// Creates the MachineOperation that defragments an etcd member, without an approval.
    RequestDefragmentation {
        /// The machine.
        machine: MachineName,
        /// The operation.
        operation: Box<MachineOperation>,
    },
    /// Creates a MachineOperation that repairs a machine.
    RequestRepair {
        /// The machine that is unhealthy.
        machine: MachineName,
        /// The operation.
        operation: Box<MachineOperation>,
    },
    /// Stores the progress of a remediation on its Machine.
    RecordRemediation {
        /// The machine.
        machine: MachineName,
        /// The progress.
        record: Record,
        /// The NixosConfiguration that is marked first, so that its removal does not reset the host.
        abandoned: Option<String>,
    },
    /// Revokes the trust in the power control of a machine.
    DistrustPower {
        /// The machine.
        machine: MachineName,
        /// The observation that contradicts the device.
        cause: String,
    },
    /// Creates a MachineOperation that takes one step in the shutdown of a host.
    RequestShutdown(Box<MachineOperation>),
    /// Stores the progress of a stop, or ends it, unless the cluster has changed since it was read.
    RecordStop(Option<Stop>),
    /// Allows a MachineOperation to start.
    ApproveOperation {
        /// The machine.
        machine: MachineName,
        /// Name of the operation.
        name: String,
        /// The operation's uid.
        uid: String,
        /// The expiry of the permit.
        expires: Timestamp,
    },
    /// Withdraws an approval whose permit has expired, unless the operation has changed since it was read.
    WithdrawApproval(ObjectVersion),
    /// Stores the progress of the health check that follows a MachineOperation.
    RecordOperationHealth {
        /// The machine.
        machine: MachineName,
        /// Name of the operation.
        name: String,
        /// The value of the annotation.
        health_check: String,
    },
    /// Deletes a MachineOperation that the cluster created.
    DeleteOperation {
        /// The machine.
        machine: MachineName,
        /// Name of the operation.
        name: String,
        /// The operation's uid.
        uid: String,
    },
    /// Approves the removal of a machine's NixosConfiguration and deletes it, which resets the machine.
    DeleteConfiguration {
        /// The machine.
        machine: MachineName,
        /// Name of the NixosConfiguration.
        name: String,
        /// The object's uid, so that a new object with the same name is not deleted.
        uid: String,
    },
    /// Withdraws the approval to remove a NixosConfiguration, so that a reset that has not begun does not begin.
    StopReset {
        /// The machine.
        machine: MachineName,
        /// Name of the NixosConfiguration.
        name: String,
    },
    /// Annotates a Machine to record that its full installation has completed.
    MarkInstalled {
        /// The machine.
        machine: MachineName,
        /// Name of the NixosConfiguration that installed it.
        configuration: String,
        /// The Machine's observed resourceVersion.
        version: String,
    },
    /// Creates an EtcdBackup.
    RequestBackup(Box<EtcdBackup>),
    /// Creates the kubeconfig Secret.
    PublishKubeconfig(Kubeconfig),
    /// Replaces the kubeconfig in its Secret, unless the Secret has changed since it was read.
    RenewKubeconfig {
        /// The kubeconfig.
        kubeconfig: Kubeconfig,
        /// The Secret's observed resourceVersion.
        version: String,
        /// The reason for the replacement.
        cause: Cause,
    },
    /// Deletes a Secret that the cluster created.
    DeleteSecret {
        /// Name of the Secret.
        name: String,
        /// The Secret's uid, so that a new Secret with the same name is not deleted.
        uid: String,
    },
    /// Removes the finalizer from the cluster. Runs last.
    RemoveFinalizer,
}
