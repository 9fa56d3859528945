//! The Events of performed actions.

use nico_api::machine_operation::OperationType;
use nico_api::node_change::NodeChange;
use nico_cluster_plan::action::{Action, NodeRemoval};
use nico_cluster_plan::observed::{Observed, Workload};
use nico_runtime::events::{Event, EventKind};

use super::warning;

/// Returns the Event for an eviction that ends a Job for good.
pub(crate) fn of_eviction(observed: &Observed, uid: &str) -> Option<Event> {
    let Workload::Reachable(view) = &observed.workload else {
        return None;
    };
    let mut drained = view.draining.values().flatten();
    drained.find(|it| it.uid == uid && it.held_by.is_none())?;
    view.pods.residents.iter().find_map(|(node, pods)| {
        let job = pods.iter().find(|it| it.uid == uid)?.ends_job.as_ref()?;
        let note = format!("the drain of {node} has ended the Job {job}, which has no retry left");
        Some(warning("JobEnded", note))
    })
}

/// Returns the Event for a performed action, or `None` if the action is not worth reporting.
pub(crate) fn of_action(action: &Action) -> Option<Event> {
    let normal = |reason, action, note: String| {
        Some(Event {
            kind: EventKind::Normal,
            reason,
            action,
            note,
        })
    };
    match action {
        Action::EndRollback => normal(
            "RollbackEnded",
            "Update",
            "ended the rollback, because a newer commit changes a system".to_owned(),
        ),
        Action::Adopt { orphan, .. } => normal(
            "Adopted",
            "Adopt",
            format!("adopted {}, which belongs to this cluster", orphan.name),
        ),
        Action::Claim { machine, role, .. } => normal(
            "MachineClaimed",
            "Claim",
            format!("claimed Machine {machine} as {role}"),
        ),
        Action::Release { machine, .. } => normal(
            "MachineReleased",
            "Release",
            format!("released Machine {machine}"),
        ),
        Action::CreateConfiguration(configuration) => normal(
            "ConfigurationCreated",
            "Create",
            format!(
                "created the NixosConfiguration of Machine {} at {}",
                configuration.spec.machine_ref.name, configuration.spec.reference
            ),
        ),
        Action::RecreateConfiguration(configuration) => normal(
            "ConfigurationRecreated",
            "Create",
            format!(
                "recreated the deleted NixosConfiguration of Machine {}; its host was not changed",
                configuration.spec.machine_ref.name
            ),
        ),
        Action::UpdateConfiguration(configuration) => normal(
            "NodeUpdating",
            "Update",
            format!(
                "updating Machine {} to {}{}",
                configuration.spec.machine_ref.name,
                configuration.spec.reference,
                match NodeChange::of(configuration).is_repair() {
                    true =>
                        " as a repair, which need not wait for a drain, because it is not healthy",
                    false => "",
                }
            ),
        ),
        Action::CompleteUpdate(configuration) => {
            let (machine, commit) = (
                &configuration.spec.machine_ref.name,
                &configuration.spec.reference,
            );
            match NodeChange::of(configuration).failure {
                None => normal(
                    "NodeUpdated",
                    "Reconcile",
                    format!("Machine {machine} runs the new revision"),
                ),
                Some(_) => normal(
                    "NodeRecovered",
                    "Reconcile",
                    format!("Machine {machine} is healthy again at {commit}"),
                ),
            }
        }
        Action::RemoveEtcdMember { operation, member } => normal(
            "EtcdMemberRemoving",
            "Remove",
            format!(
                "removing etcd member {member} using Machine {}, because the member's machine is leaving the cluster or its host has no etcd data",
                operation.spec.machine_ref.name
            ),
        ),
        Action::RequestJoin {
            machine, through, ..
        } => normal(
            "NodeJoining",
            "Join",
            format!("joining Machine {machine} with credentials from Machine {through}"),
        ),
        Action::RequestRestart { machine, operation } => normal(
            "NodeRestarting",
            "Restart",
            match operation.spec.renew_certificates {
                true => format!("restarting Kubernetes on Machine {machine}"),
                false => format!("rebooting Machine {machine}"),
            },
        ),
        Action::ApproveOperation { machine, name, .. } => normal(
            "OperationApproved",
            "Approve",
            format!(
                "approved MachineOperation {name} on Machine {machine}: it has passed the disruption check"
            ),
        ),
        Action::RecoverJoinToken { machine, .. } => normal(
            "JoinTokenRecovered",
            "Create",
            format!("kept the join token of {machine}, which has the data of a cluster"),
        ),
        Action::RestoreJoinToken { copy } => Some(warning(
            "JoinTokenRestored",
            format!(
                "the join token Secret was missing and has been recreated from its copy {copy}"
            ),
        )),
        Action::RollBackConfiguration {
            configuration,
            failure,
        } => Some(warning(
            "NodeRolledBack",
            format!(
                "Machine {} failed at step {} and is being rolled back to {}: {}",
                configuration.spec.machine_ref.name,
                failure.step,
                configuration.spec.reference,
                failure.message
            ),
        )),
        Action::EditNode { node, edit, .. } => normal(
            "NodeEdited",
            "Update",
            format!("Node {node} {}", edit.describe().join(", ")),
        ),
        Action::RecordRemediation {
            machine, record, ..
        } => Some(warning(
            "NodeRemediating",
            record.step()?.describe(machine.as_str()),
        )),
        Action::DistrustPower { machine, cause } => Some(warning(
            "PowerControlRevoked",
            format!("{machine}: {cause}"),
        )),
        Action::RecordStop(None) => {
            normal("ClusterStarted", "Update", "the stop has ended".to_owned())
        }
        Action::RequestRepair { machine, operation }
            if operation.spec.type_ == OperationType::RestartKubernetes =>
        {
            let note = format!("restarting Kubernetes on {machine}, which has no working Node");
            normal("KubernetesRestarting", "Update", note)
        }
        Action::RequestRepair { machine, operation }
            if operation.spec.type_ == OperationType::PowerCycle =>
        {
            Some(warning(
                "TrialBootFrozen",
                format!("power-cycling {machine} into its previous system"),
            ))
        }
        Action::DrainNode { machine, .. } => normal(
            "NodeDraining",
            "Drain",
            format!("cordoning and draining the Node of Machine {machine}"),
        ),
        Action::DeleteNode {
            machine,
            node,
            cause,
            ..
        } => Some(Event {
            kind: match cause {
                NodeRemoval::Leaving | NodeRemoval::NoKubelet => EventKind::Normal,
                NodeRemoval::Reinstalled | NodeRemoval::JoinFailed => EventKind::Warning,
            },
            reason: "NodeRemoved",
            action: "Remove",
            note: format!(
                "removed Node {node} of Machine {machine} from the cluster, because the machine {cause}"
            ),
        }),
        Action::PublishKubeconfig(kubeconfig) => normal(
            "KubeconfigCreated",
            "Create",
            format!("published the kubeconfig from {}", kubeconfig.machine()),
        ),
        Action::RenewKubeconfig {
            kubeconfig, cause, ..
        } => normal(
            "KubeconfigRenewed",
            "Update",
            format!(
                "replaced the kubeconfig with the one from {}: {cause}",
                kubeconfig.machine()
            ),
        ),
        _ => None,
    }
}
