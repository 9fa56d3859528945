//! Actions on a cluster. An action carries all that it needs.

mod causes;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::names::MachineName;
use nico_api::{MachineOperation, NixosConfiguration};

use crate::kubeconfig::Kubeconfig;
use crate::naming;
use crate::observed::ObjectVersion;
use crate::role::Role;
pub use causes::{Cause, Failure, Need};

/// One change to the Kubernetes API. Doing it twice is the same as doing it once.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Puts the finalizer on the cluster. First of all, so that nothing is left behind.
    AddFinalizer,
    /// Takes a NixosConfiguration over that the cluster made before it was restored.
    Adopt {
        /// The NixosConfiguration.
        orphan: ObjectVersion,
        /// Whether its machine runs it, as far as anybody knows.
        ran: bool,
    },
    /// Makes the cluster the owner of a Secret, or takes the owner off it.
    SetSecretOwner {
        /// The Secret.
        secret: ObjectVersion,
        /// Whether it is to have one.
        owned: bool,
    },
    /// Claims a machine, provided that it is still as it was read.
    Claim {
        /// The machine.
        machine: MachineName,
        /// What it is to be.
        role: Role,
        /// resourceVersion that was read.
        version: String,
    },
    /// Gives a machine back, provided that it is still as it was read.
    Release {
        /// The machine.
        machine: MachineName,
        /// resourceVersion that was read.
        version: String,
    },
    /// Makes the Secret with the join token, unless there is one.
    CreateJoinToken,
    /// Makes the Secret with the join token again, of which there is only a copy left.
    RestoreJoinToken {
        /// Name of the copy.
        copy: String,
    },
    /// Copies what is in a Secret for machines into one that never changes, provided that it is still
    /// what the copy is named after.
    CopySecret {
        /// Name of the Secret.
        secret: String,
        /// Name of the copy.
        copy: String,
    },
    /// Makes the NixosConfiguration of a machine.
    CreateConfiguration(Box<NixosConfiguration>),
    /// Brings the NixosConfiguration of a machine to the wanted revision.
    UpdateConfiguration(Box<NixosConfiguration>),
    /// Has the wanted revision copied to a machine, where it waits.
    StageConfiguration(Box<NixosConfiguration>),
    /// Tells a machine of another server to join, should it start with an empty disk.
    InformMachine(Box<NixosConfiguration>),
    /// Stores the progress of a machine's health check on its NixosConfiguration.
    RecordHealth(Box<NixosConfiguration>),
    /// Removes the notes of a rollout: the machine is back.
    SettleConfiguration(Box<NixosConfiguration>),
    /// Brings a machine on which a rollout failed back to what it ran before.
    RollBackConfiguration {
        /// What it ran, with the notes.
        configuration: Box<NixosConfiguration>,
        /// How the rollout failed.
        failure: Failure,
    },
    /// Notes how a rollout failed on a machine.
    NoteFailure {
        /// What it has, with the notes.
        configuration: Box<NixosConfiguration>,
        /// How the rollout failed.
        failure: Failure,
    },
    /// Passes the cluster's annotation `reconcile-at` on to a first configuration that is stalled.
    RetryConfiguration {
        /// The machine.
        machine: MachineName,
        /// Name of the NixosConfiguration.
        name: String,
        /// The value of the annotation.
        request: String,
    },
    /// Notes on a Node of the new cluster that it is being drained, and cordons it.
    DrainNode {
        /// The machine.
        machine: MachineName,
        /// Name of the Node.
        node: String,
        /// Since when.
        since: Timestamp,
        /// Names the rollout.
        attempt: String,
        /// Whether it has to be cordoned.
        cordon: bool,
    },
    /// Evicts a Pod of the new cluster.
    EvictPod {
        /// The machine.
        machine: MachineName,
        /// Namespace of the Pod.
        namespace: String,
        /// Name of the Pod.
        name: String,
        /// Its uid, so that no other is evicted in its place.
        uid: String,
    },
    /// Takes the note off a Node of the new cluster, and the cordon if it came with the note.
    RestoreNode {
        /// The machine.
        machine: MachineName,
        /// Name of the Node.
        node: String,
        /// Whether to uncordon it.
        uncordon: bool,
    },
    /// Removes a Node from the new cluster.
    DeleteNode {
        /// The machine.
        machine: MachineName,
        /// Name of the Node.
        node: String,
        /// Its uid, so that no other is deleted in its place.
        uid: String,
    },
    /// Deletes the password that k3s or RKE2 remembers of a machine without a Node.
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
        /// The operation, for a control plane that stays.
        operation: Box<MachineOperation>,
        /// The member's name.
        member: String,
    },
    /// Allows a MachineOperation to take its node down.
    ApproveOperation {
        /// The machine.
        machine: MachineName,
        /// Name of the operation.
        name: String,
        /// The operation's uid.
        uid: String,
    },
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
    /// Deletes the NixosConfiguration of a machine, which takes it off the machine.
    DeleteConfiguration {
        /// The machine.
        machine: MachineName,
        /// Name of the NixosConfiguration.
        name: String,
        /// Its uid, so that no other is deleted in its place.
        uid: String,
    },
    /// Notes on a machine that it was installed from scratch.
    MarkInstalled {
        /// The machine.
        machine: MachineName,
        /// Name of the NixosConfiguration that installed it.
        configuration: String,
        /// resourceVersion that was read.
        version: String,
    },
    /// Makes the Secret with the kubeconfig.
    PublishKubeconfig(Kubeconfig),
    /// Puts another kubeconfig into its Secret, provided that this is still as it was read.
    RenewKubeconfig {
        /// The kubeconfig.
        kubeconfig: Kubeconfig,
        /// resourceVersion that was read.
        version: String,
        /// Why.
        cause: Cause,
    },
    /// Deletes a Secret that the cluster made.
    DeleteSecret {
        /// Its name.
        name: String,
        /// Its uid, so that no other is deleted in its place.
        uid: String,
    },
    /// Takes the finalizer off the cluster. Last of all.
    RemoveFinalizer,
}

/// An action in words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Description {
    /// The machine that it concerns.
    pub machine: Option<String>,
    /// What it does, in the imperative.
    pub what: String,
    /// Its usual reason, to follow "because".
    pub why: String,
}

impl Action {
    /// Describes the action, which is one of the cluster with this name.
    pub fn describe(&self, cluster: &str) -> Description {
        let step = |machine: Option<&MachineName>, what: String, why: String| Description {
            machine: machine.map(ToString::to_string),
            what,
            why,
        };
        match self {
            Self::AddFinalizer => step(
                None,
                "put the finalizer on the cluster".to_owned(),
                "nothing may be left behind when the cluster is deleted".to_owned(),
            ),
            Self::Adopt { orphan, .. } => step(
                None,
                format!("take {} over", orphan.name),
                "the cluster made it before it was restored".to_owned(),
            ),
            Self::SetSecretOwner {
                secret,
                owned: true,
            } => step(
                None,
                format!("make the cluster the owner of Secret {}", secret.name),
                "it goes with the cluster, which is being deleted".to_owned(),
            ),
            Self::SetSecretOwner {
                secret,
                owned: false,
            } => step(
                None,
                format!("take the owner off Secret {}", secret.name),
                "Kubernetes would delete it when it is restored from a backup".to_owned(),
            ),
            Self::Claim { machine, role, .. } => step(
                Some(machine),
                format!("claim Machine {machine} as {role}"),
                format!("the {} needs it", role.plane()),
            ),
            Self::Release { machine, .. } => step(
                Some(machine),
                format!("give Machine {machine} back"),
                "the cluster does not use it, and nothing of the cluster is on it".to_owned(),
            ),
            Self::CreateJoinToken => step(
                None,
                format!(
                    "make Secret {} with a join token",
                    naming::join_token(cluster)
                ),
                "there is none".to_owned(),
            ),
            Self::RestoreJoinToken { copy } => step(
                None,
                format!(
                    "make Secret {} again, from its copy {copy}",
                    naming::join_token(cluster)
                ),
                "it is gone, and the machines know its token".to_owned(),
            ),
            Self::CopySecret { secret, copy } => step(
                None,
                format!("copy what Secret {secret} has for machines to {copy}"),
                "a copy never changes: another value reaches one machine after the other"
                    .to_owned(),
            ),
            Self::PublishKubeconfig(kubeconfig) => step(
                Some(kubeconfig.machine()),
                format!(
                    "make Secret {} with the kubeconfig",
                    naming::kubeconfig(cluster)
                ),
                format!("it was found on {} and works", kubeconfig.machine()),
            ),
            Self::RenewKubeconfig {
                kubeconfig, cause, ..
            } => step(
                Some(kubeconfig.machine()),
                format!(
                    "put the kubeconfig of {} into Secret {}",
                    kubeconfig.machine(),
                    naming::kubeconfig(cluster)
                ),
                cause.to_string(),
            ),
            Self::DeleteSecret { name, .. } => step(
                None,
                format!("delete Secret {name}"),
                "no machine uses this copy any more".to_owned(),
            ),
            Self::RemoveFinalizer => step(
                None,
                "take the finalizer off the cluster".to_owned(),
                "nothing of it is left".to_owned(),
            ),
            Self::DeleteNode { machine, node, .. } => step(
                Some(machine),
                format!("remove Node {node} from the cluster"),
                format!("{machine} leaves the cluster"),
            ),
            Self::DeleteNodePassword { machine, name, .. } => step(
                Some(machine),
                format!("delete Secret kube-system/{name} in the workload cluster"),
                format!("{machine} joins with a new node password"),
            ),
            Self::RemoveEtcdMember { operation, member } => {
                let host = &operation.spec.machine_ref.name;
                Description {
                    machine: Some(host.clone()),
                    what: format!("remove the etcd member {member}, from {host}"),
                    why: "its machine leaves the cluster, or has lost the member's data".to_owned(),
                }
            }
            Self::ApproveOperation { machine, name, .. } => step(
                Some(machine),
                format!("approve MachineOperation {name}"),
                format!("the cluster can spare {machine}"),
            ),
            Self::RecordOperationHealth { machine, name, .. } => step(
                Some(machine),
                format!("record the health of {machine}"),
                format!("MachineOperation {name} has restarted it"),
            ),
            Self::DeleteOperation { machine, name, .. } => step(
                Some(machine),
                format!("delete MachineOperation {name}"),
                format!("{machine} has finished it, or no longer has to run it"),
            ),
            Self::RecordHealth(configuration) => {
                Description::of(configuration, |machine, revision| {
                    (
                        format!("record the health of {machine}"),
                        format!("it has activated {revision}"),
                    )
                })
            }
            Self::DeleteConfiguration { machine, name, .. } => step(
                Some(machine),
                format!("delete NixosConfiguration {name}, which puts #minimal on {machine}"),
                format!("{machine} leaves the cluster"),
            ),
            Self::MarkInstalled {
                machine,
                configuration,
                ..
            } => step(
                Some(machine),
                format!("note on Machine {machine} that it was installed from scratch"),
                format!("NixosConfiguration {configuration} says so; it is never wiped again"),
            ),
            Self::RetryConfiguration { machine, name, .. } => step(
                Some(machine),
                format!("try NixosConfiguration {name} again"),
                "it is stalled, and the annotation reconcile-at of the cluster asks for it"
                    .to_owned(),
            ),
            Self::DrainNode {
                machine,
                node,
                cordon,
                ..
            } => step(
                Some(machine),
                match cordon {
                    true => format!("cordon and drain Node {node}"),
                    false => format!("drain Node {node}, which is cordoned already"),
                },
                format!("it is the turn of {machine}"),
            ),
            Self::EvictPod {
                machine,
                namespace,
                name,
                ..
            } => step(
                Some(machine),
                format!("evict Pod {namespace}/{name}"),
                format!("{machine} is being drained, and nothing forbids it"),
            ),
            Self::RestoreNode {
                machine,
                node,
                uncordon,
            } => step(
                Some(machine),
                match uncordon {
                    true => format!("uncordon Node {node}"),
                    false => format!("take the notes of the drain off Node {node}"),
                },
                format!("{machine} is not being changed any more"),
            ),
            Self::CreateConfiguration(configuration) => {
                Description::of(configuration, |machine, revision| {
                    let (name, notes) = (configuration.name_any(), creation_notes(configuration));
                    (
                        format!("make NixosConfiguration {name} at {revision}{notes}"),
                        format!("{machine} has no configuration"),
                    )
                })
            }
            Self::UpdateConfiguration(configuration) => {
                Description::of(configuration, |machine, revision| {
                    (
                        format!("bring {machine} to {revision}"),
                        "it runs something else".to_owned(),
                    )
                })
            }
            Self::StageConfiguration(configuration) => {
                Description::of(configuration, |machine, revision| {
                    (
                        format!("have {revision} copied to {machine}, where it waits"),
                        "it runs something else".to_owned(),
                    )
                })
            }
            Self::InformMachine(configuration) => Description::of(configuration, |machine, _| {
                (
                    format!("tell {machine} of another server to join, should its disk be empty"),
                    "the one that it knows is not the one to join any more".to_owned(),
                )
            }),
            Self::SettleConfiguration(configuration) => {
                Description::of(configuration, |machine, revision| {
                    (
                        format!("note that {machine} is back"),
                        format!("it runs {revision} and is ready"),
                    )
                })
            }
            Self::RollBackConfiguration {
                configuration,
                failure,
            } => Description::of(configuration, |machine, revision| {
                (format!("put {machine} back to {revision}"), failed(failure))
            }),
            Self::NoteFailure {
                configuration,
                failure,
            } => Description::of(configuration, |machine, _| {
                (
                    format!("stop the rollout at {machine}, which stays as it is"),
                    failed(failure),
                )
            }),
        }
    }
}

impl Description {
    /// `words` gets the machine and the revision of the configuration.
    fn of(
        configuration: &NixosConfiguration,
        words: impl FnOnce(&str, &str) -> (String, String),
    ) -> Self {
        let machine = &configuration.spec.machine_ref.name;
        let (what, why) = words(machine, naming::short(&configuration.spec.reference));
        Self {
            machine: Some(machine.clone()),
            what,
            why,
        }
    }
}

fn failed(failure: &Failure) -> String {
    format!("it failed at {}: {}", failure.step, failure.message)
}

fn creation_notes(configuration: &NixosConfiguration) -> String {
    let spec = &configuration.spec;
    let wipe = spec
        .full_install
        .then_some(", which WIPES its disk and installs it from scratch");
    let hold = spec
        .hold
        .then_some(", which waits on the machine for its turn");
    wipe.into_iter().chain(hold).collect()
}
