//! Describes actions for `nico plan`.

use kube::ResourceExt;
use nico_api::NixosConfiguration;
use nico_api::etcd_backup::Trigger;
use nico_api::names::MachineName;

use crate::naming;

use super::{Action, Failure};

/// A human-readable description of an action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Description {
    /// The affected machine.
    pub machine: Option<String>,
    /// The action, in the imperative.
    pub what: String,
    /// The usual reason for the action, worded to follow "because".
    pub why: String,
}

impl Action {
    /// Describes the action. `cluster` is the name of the cluster that it belongs to.
    pub fn describe(&self, cluster: &str) -> Description {
        let step = |machine: Option<&MachineName>, what: String, why: String| Description {
            machine: machine.map(ToString::to_string),
            what,
            why,
        };
        match self {
            Self::AddFinalizer => step(
                None,
                "add the finalizer to the cluster".to_owned(),
                "deleting the cluster must also clean up its machines and Secrets".to_owned(),
            ),
            Self::EndRollback => step(
                None,
                "end the rollback".to_owned(),
                "a newer commit changes a system".to_owned(),
            ),
            Self::KeepApprovals(_) => step(
                None,
                "forget the approval of a removal".to_owned(),
                "the machine has left, or is no longer leaving".to_owned(),
            ),
            Self::StopReset { machine, .. } => step(
                Some(machine),
                format!("stop the reset of {machine}"),
                "the deletion of the cluster is not confirmed".to_owned(),
            ),
            Self::RecoverJoinToken { machine, .. } => step(
                Some(machine),
                format!("create Secret {} with the token of {machine}", naming::join_token(cluster)),
                "the host has the data of a cluster".to_owned(),
            ),
            Self::Adopt { orphan, .. } => step(
                None,
                format!("adopt NixosConfiguration {}", orphan.name),
                "it belonged to this cluster before the cluster was restored from a backup"
                    .to_owned(),
            ),
            Self::SetSecretOwner {
                secret,
                owned: true,
            } => step(
                None,
                format!("set the cluster as the owner of Secret {}", secret.name),
                "the Secret must be deleted together with the cluster".to_owned(),
            ),
            Self::SetSecretOwner {
                secret,
                owned: false,
            } => step(
                None,
                format!("remove the owner reference from Secret {}", secret.name),
                "a cluster restored from backup has a new UID, so Kubernetes would garbage-collect the Secret"
                    .to_owned(),
            ),
            Self::Claim { machine, role, .. } => step(
                Some(machine),
                format!("claim Machine {machine} as {role}"),
                format!("the {} needs it", role.plane()),
            ),
            Self::Release { machine, .. } => step(
                Some(machine),
                format!("release Machine {machine}"),
                "the cluster no longer uses it and has no NixosConfiguration for it"
                    .to_owned(),
            ),
            Self::CreateJoinToken => step(
                None,
                format!(
                    "create Secret {} with a join token",
                    naming::join_token(cluster)
                ),
                "the cluster has no join token yet".to_owned(),
            ),
            Self::RestoreJoinToken { copy } => step(
                None,
                format!(
                    "restore Secret {} from its copy {copy}",
                    naming::join_token(cluster)
                ),
                "the Secret was deleted, and the machines still use its token".to_owned(),
            ),
            Self::CopySecret { secret, copy } => step(
                None,
                format!("copy Secret {secret} to {copy}"),
                "machines use immutable copies of Secrets, so that a change can be rolled out node by node"
                    .to_owned(),
            ),
            Self::CreateMachineKey { machine, copy, .. } => step(
                Some(machine),
                format!("create Secret {copy} with the SSH key of {machine}"),
                "each machine gets a key of its own, and never the one with which NICO logs in".to_owned(),
            ),
            Self::PublishKubeconfig(kubeconfig) => step(
                Some(kubeconfig.machine()),
                format!(
                    "create Secret {} with the kubeconfig",
                    naming::kubeconfig(cluster)
                ),
                format!("a working kubeconfig was found on {}", kubeconfig.machine()),
            ),
            Self::RenewKubeconfig {
                kubeconfig, cause, ..
            } => step(
                Some(kubeconfig.machine()),
                format!(
                    "publish the kubeconfig of {} in Secret {}",
                    kubeconfig.machine(),
                    naming::kubeconfig(cluster)
                ),
                cause.to_string(),
            ),
            Self::DeleteSecret { name, .. } => step(
                None,
                format!("delete Secret {name}"),
                "no machine uses this copy anymore".to_owned(),
            ),
            Self::RequestBackup(backup) => step(
                None,
                "back up etcd".to_owned(),
                match backup.spec.trigger {
                    Trigger::Upgrade => "Kubernetes is about to be upgraded",
                    Trigger::Stop => "the cluster is about to be stopped",
                    Trigger::Removal => "a control plane node is about to leave",
                    Trigger::Deletion => "the cluster is being deleted",
                    Trigger::Schedule | Trigger::Manual | Trigger::Restore => "backup.interval has passed",
                }
                .to_owned(),
            ),
            Self::RemoveFinalizer => step(
                None,
                "remove the finalizer from the cluster".to_owned(),
                "the cleanup is complete".to_owned(),
            ),
            Self::DeleteNode {
                machine, node, cause, ..
            } => step(
                Some(machine),
                format!("delete Node {node} from the workload cluster"),
                format!("{machine} {cause}"),
            ),
            Self::DeleteNodePassword { machine, name, .. } => step(
                Some(machine),
                format!("delete Secret kube-system/{name} in the workload cluster"),
                format!("{machine} will join with a new node password"),
            ),
            Self::RemoveEtcdMember { operation, member } => {
                let host = &operation.spec.machine_ref.name;
                Description {
                    machine: Some(host.clone()),
                    what: format!("remove etcd member {member} through {host}"),
                    why: "the member's machine is leaving the cluster or has lost its etcd data"
                        .to_owned(),
                }
            }
            Self::DeleteEtcdObject { name, .. } => step(
                None,
                format!("delete EtcdMember {name} and its ControlNode from the workload cluster"),
                "the member has been removed from etcd".to_owned(),
            ),
            Self::RequestJoin {
                machine, through, ..
            } => step(
                Some(machine),
                format!("join {machine} to the cluster with credentials from {through}"),
                "it runs its system, and its host waits for credentials".to_owned(),
            ),
            Self::RequestRestart { machine, operation } => step(
                Some(machine),
                match operation.spec.renew_certificates {
                    true => format!("restart Kubernetes on {machine}, which renews its certificates"),
                    false => format!("reboot {machine}"),
                },
                "it needs a restart, and has passed the disruption check".to_owned(),
            ),
            Self::RequestDefragmentation { machine, .. } => step(
                Some(machine),
                format!("defragment the etcd member of {machine}"),
                "its database is full, or has much unused space".to_owned(),
            ),
            Self::ApproveOperation { machine, name, .. } => step(
                Some(machine),
                format!("approve MachineOperation {name}"),
                "it has passed the disruption check".to_owned(),
            ),
            Self::RecordOperationHealth { machine, name, .. } => step(
                Some(machine),
                format!("record the health of {machine}"),
                format!("MachineOperation {name} has restarted it"),
            ),
            Self::DeleteOperation { machine, name, .. } => step(
                Some(machine),
                format!("delete MachineOperation {name}"),
                format!("the operation on {machine} has finished or is no longer needed"),
            ),
            Self::WithdrawApproval(operation) => step(
                None,
                format!("withdraw the approval of MachineOperation {}", operation.name),
                "its permit has expired".to_owned(),
            ),
            Self::RenewPermit(configuration) => Description::of(configuration, |machine, _| {
                (
                    format!("renew the permit to change {machine}"),
                    "the change has passed the disruption check again".to_owned(),
                )
            }),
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
                format!("delete NixosConfiguration {name}, which resets {machine} to #minimal"),
                format!("{machine} is leaving the cluster"),
            ),
            Self::MarkInstalled {
                machine,
                configuration,
                ..
            } => step(
                Some(machine),
                format!("mark Machine {machine} as installed"),
                format!(
                    "NixosConfiguration {configuration} has installed it, and its disk must not be wiped again"
                ),
            ),
            Self::EndTrial { machine, has_passed: true, .. } => step(Some(machine), format!("make the new system the boot default of {machine}"), "it is healthy after its trial boot".to_owned()),
Self::EndTrial { machine, .. } => step(Some(machine), format!("reboot {machine} into its previous system"), "it is not healthy after its trial boot".to_owned()),
Self::ChooseReset { machine, .. } => step(
                Some(machine),
                format!("choose the commit from which {machine} is reset"),
                "a reset uses only a commit that is known to work".to_owned(),
            ),
            Self::StageReset { machine, .. } => step(Some(machine), format!("stage the reset system on {machine}"), "it is leaving the cluster".to_owned()),
Self::RetryConfiguration { machine, name, .. } => step(
                Some(machine),
                format!("retry NixosConfiguration {name}"),
                "it is stalled, and the cluster's reconcile-at annotation requests a retry"
                    .to_owned(),
            ),
            Self::PauseConfiguration {
                machine,
                name,
                paused: true,
            } => step(
                Some(machine),
                format!("pause NixosConfiguration {name}"),
                "the cluster is paused, and the machine has not been configured yet".to_owned(),
            ),
            Self::PauseConfiguration { machine, name, .. } => step(
                Some(machine),
                format!("resume NixosConfiguration {name}"),
                "the cluster was resumed, or the machine has been configured".to_owned(),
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
                    false => format!("drain Node {node}, which is already cordoned"),
                },
                format!("{machine} is the next machine to be taken down"),
            ),
            Self::EvictPod {
                machine,
                namespace,
                name,
                ..
            } => step(
                Some(machine),
                format!("evict Pod {namespace}/{name}"),
                format!("{machine} is being drained"),
            ),
            Self::EditNode { machine, node, edit } => step(Some(machine), format!("update Node {node}"), format!("it {}", edit.describe().join(", "))),
            Self::RequestRepair { machine, operation } => step(
                Some(machine),
                format!("request {:?} for {}", operation.spec.type_, operation.spec.machine_ref.name),
                format!("{machine} is unhealthy"),
            ),
            Self::RecordRemediation { machine, record, .. } => step(
                Some(machine),
                format!("record the remediation of {machine}"),
                record.step().map_or("its health has changed".to_owned(), |it| it.describe(machine.as_str())),
            ),
            Self::DistrustPower { machine, cause } => step(
                Some(machine),
                format!("stop trusting the power control of {machine}"),
                cause.clone(),
            ),
            Self::RequestShutdown(operation) => step(
                None,
                format!("shut down {}", operation.spec.machine_ref.name),
                "a user stops the cluster".to_owned(),
            ),
            Self::RecordStop(_) => step(
                None,
                "record the progress of the stop".to_owned(),
                "hosts have shut down, or have returned".to_owned(),
            ),
            Self::RestoreNode {
                machine,
                node,
                uncordon,
            } => step(
                Some(machine),
                match uncordon {
                    true => format!("uncordon Node {node}"),
                    false => format!("remove the drain annotations from Node {node}"),
                },
                format!("{machine} no longer needs to be drained"),
            ),
            Self::CreateConfiguration(configuration) => {
                Description::of(configuration, |machine, revision| {
                    let (name, notes) = (configuration.name_any(), creation_notes(configuration));
                    (
                        format!("create NixosConfiguration {name} at {revision}{notes}"),
                        format!("{machine} has no configuration"),
                    )
                })
            }
            Self::DiscardConfiguration(deleted) => step(
                None,
                format!("complete the deletion of NixosConfiguration {}", deleted.name),
                "the cluster has not requested it, so the host stays as it is".to_owned(),
            ),
            Self::RecreateConfiguration(configuration) => {
                Description::of(configuration, |machine, _| {
                    (
                        format!("recreate NixosConfiguration {}", configuration.name_any()),
                        format!("{machine} is still part of the cluster"),
                    )
                })
            }
            Self::UpdateConfiguration(configuration) => {
                Description::of(configuration, |machine, revision| {
                    (
                        format!("update {machine} to {revision}"),
                        "it does not run the desired revision".to_owned(),
                    )
                })
            }
            Self::StageConfiguration(configuration) => {
                Description::of(configuration, |machine, revision| {
                    (
                        format!("stage {revision} on {machine}"),
                        "it does not run the desired revision".to_owned(),
                    )
                })
            }
            Self::UpdateJoinTarget(configuration) => {
                Description::of(configuration, |machine, _| {
                    (
                        format!("update the join target of {machine}"),
                        "after a reinstall, the machine must join through a different control plane node"
                            .to_owned(),
                    )
                })
            }
            Self::ForgetPreviousSpec(configuration) => {
                Description::of(configuration, |machine, _| {
                    (
                        format!("remove the records of the rollout from {machine}"),
                        "the rollout has ended".to_owned(),
                    )
                })
            }
            Self::CompleteUpdate(configuration) => {
                Description::of(configuration, |machine, revision| {
                    (
                        format!("mark the update of {machine} as complete"),
                        format!("it runs {revision} and is ready"),
                    )
                })
            }
            Self::RollBackConfiguration {
                configuration,
                failure,
            } => Description::of(configuration, |machine, revision| {
                (
                    format!("roll back {machine} to {revision}"),
                    failed(failure),
                )
            }),
            Self::RecordFailure {
                configuration,
                failure,
            } => Description::of(configuration, |machine, _| {
                (
                    format!("stop the rollout at {machine} without rolling it back"),
                    failed(failure),
                )
            }),
        }
    }
}

impl Description {
    /// Describes an action on a configuration. `words` receives the machine's name and the short
    /// revision, and returns the texts for `what` and `why`.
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
    let hold = spec.hold.then_some(", staged but not yet activated");
    wipe.into_iter().chain(hold).collect()
}
