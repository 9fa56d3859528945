//! Executes the planned actions in order. Every action is idempotent. The first failure skips the
//! remaining actions, and the next reconcile plans again from the current state.

mod configurations;
mod drain;
mod machines;
mod nodes;
mod requests;
mod secrets;

use k8s_openapi::api::core::v1::{Node, Secret};
use kube::api::PostParams;
use kube::core::NamespaceResourceScope;
use kube::{Api, Client, Resource, ResourceExt};
use nico_api::names::MachineName;
use nico_api::nixos_configuration::Trial;
use nico_api::{KubernetesCluster, MachineOperation, labels, node_change};
use nico_clock as clock;
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::ObjectVersion;
use nico_runtime::category::{Categorized, Category};
use nico_runtime::finalizers;
use serde_json::{Value, json};

use crate::workload::k0s;

use requests::{delete, is_status, patch_if_exists};

/// The error returned by a failed action.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ExecuteError {
    /// The API server rejected a request, or did not respond.
    #[error("cannot {what}")]
    Write {
        /// The operation that failed.
        what: String,
        /// The underlying error.
        source: kube::Error,
    },
    /// A Machine was modified after it was read.
    #[error("Machine {machine} was modified concurrently; selecting machines again")]
    ClaimLost {
        /// The machine.
        machine: MachineName,
    },
    /// A Secret was modified after it was read.
    #[error("Secret {name} was modified concurrently; reading it again")]
    SecretChanged {
        /// Name of the Secret.
        name: String,
    },
    /// Another server has taken the cluster over since the last probe.
    #[error("{0}")]
    OtherServer(String),
    /// Too much time has passed since the disruption check.
    #[error("the permit has expired; repeating the disruption check")]
    PermitExpired,
    /// An admission policy or webhook has refused an eviction, or has failed.
    #[error("the eviction was refused: {message}")]
    EvictionRefused {
        /// The Pod's uid.
        uid: String,
        /// The message of the API server.
        message: String,
    },
    /// There is no client for the workload cluster yet.
    #[error("cannot reach the workload cluster without its kubeconfig")]
    NoWorkloadClient,
    /// A NixosConfiguration of the same name exists and does not belong to the cluster.
    #[error(
        "NixosConfiguration {name} already exists and does not belong to this cluster; use \
         another machine, or delete the NixosConfiguration, which also removes it from its \
         machine"
    )]
    NameTaken {
        /// Name of the NixosConfiguration.
        name: String,
    },
}

impl Categorized for ExecuteError {
    fn category(&self) -> Category {
        match self {
            Self::Write { source, .. } => source.category(),
            Self::ClaimLost { .. } | Self::SecretChanged { .. } | Self::PermitExpired => {
                Category::Conflict
            }
            Self::NoWorkloadClient | Self::OtherServer(_) | Self::EvictionRefused { .. } => {
                Category::Waiting
            }
            Self::NameTaken { .. } => Category::InvalidInput,
        }
    }
}

fn failed_to(what: impl Into<String>) -> impl FnOnce(kube::Error) -> ExecuteError {
    let what = what.into();
    move |source| ExecuteError::Write { what, source }
}

/// Executes actions for one cluster.
pub(crate) struct Executor<'a> {
    client: &'a Client,
    cluster: &'a KubernetesCluster,
    namespace: String,
    workload_cluster: Option<Client>,
}

impl<'a> Executor<'a> {
    /// Creates an executor. `cluster` must be the object from which the plan was computed.
    /// `workload_cluster` is the client for the workload cluster, if it is reachable.
    pub(crate) fn new(
        client: &'a Client,
        cluster: &'a KubernetesCluster,
        workload_cluster: Option<Client>,
    ) -> Self {
        Self {
            client,
            cluster,
            namespace: cluster.namespace().unwrap_or_default(),
            workload_cluster,
        }
    }

    /// Performs one action.
    pub(crate) async fn perform(&self, action: &Action) -> Result<(), ExecuteError> {
        match action {
            Action::AddFinalizer => self.set_finalizer(true).await,
            Action::RequestBackup(backup) => self.create_if_absent(&**backup).await,
            Action::RemoveFinalizer => self.set_finalizer(false).await,
            Action::EndRollback => self.annotate_cluster(labels::ROLLBACK, None).await,
            Action::RecordStop(stop) => {
                self.annotate_cluster(labels::STOP, stop.as_ref().map(|it| json!(it).to_string()))
                    .await
            }
            Action::DistrustPower { machine, cause } => self.distrust_power(machine, cause).await,
            Action::KeepApprovals(machines) => {
                let names = (!machines.is_empty()).then(|| machines.join(" "));
                self.annotate_cluster(labels::APPROVED_REMOVALS, names)
                    .await
            }
            Action::StopReset { name, .. } => {
                self.annotate_configuration(name, labels::REMOVAL_APPROVED, None)
                    .await
            }
            Action::Adopt { orphan, ran } => self.adopt(orphan, *ran).await,
            Action::SetSecretOwner { secret, owned } => self.set_secret_owner(secret, *owned).await,
            Action::Claim {
                machine,
                role,
                version,
            } => self.claim(machine, *role, version).await,
            Action::Release { machine, version } => self.release(machine, version).await,
            Action::CreateJoinToken => self.create_join_token(None).await,
            Action::RecoverJoinToken { tokens, .. } => self.create_join_token(Some(tokens)).await,
            Action::RestoreJoinToken { copy } => self.restore_join_token(copy).await,
            Action::CopySecret { secret, copy } => self.copy_secret(secret, copy).await,
            Action::CreateMachineKey {
                machine,
                login,
                copy,
            } => self.create_machine_key(machine.as_str(), login, copy).await,
            Action::CreateConfiguration(configuration) => self.create(configuration).await,
            Action::DiscardConfiguration(deleted) => self.discard(deleted).await,
            Action::RecreateConfiguration(configuration) => self.recreate(configuration).await,
            Action::UpdateConfiguration(configuration)
            | Action::StageConfiguration(configuration)
            | Action::UpdateJoinTarget(configuration)
            | Action::RenewPermit(configuration)
            | Action::RecordHealth(configuration)
            | Action::CompleteUpdate(configuration)
            | Action::ForgetPreviousSpec(configuration)
            | Action::RollBackConfiguration { configuration, .. }
            | Action::RecordFailure { configuration, .. } => self.apply(configuration).await,
            Action::EndTrial {
                name,
                boot_id,
                has_passed,
                ..
            } => {
                self.annotate_configuration(name, Trial::annotation(*has_passed), Some(boot_id))
                    .await
            }
            Action::ChooseReset { name, commit, .. } => {
                self.annotate_configuration(name, labels::RESET_COMMIT, commit.as_deref())
                    .await
            }
            Action::StageReset {
                name, generation, ..
            } => {
                self.annotate_configuration(
                    name,
                    labels::STAGE_RESET,
                    Some(&generation.to_string()),
                )
                .await
            }
            Action::RetryConfiguration { name, request, .. } => {
                self.annotate_configuration(name, labels::RECONCILE_AT, Some(request))
                    .await
            }
            Action::PauseConfiguration { name, paused, .. } => {
                self.annotate_configuration(name, labels::PAUSED, paused.then_some("true"))
                    .await
            }
            Action::DrainNode {
                node,
                since,
                attempt,
                cordon,
                ..
            } => self.drain(node, *since, attempt, *cordon).await,
            Action::EvictPod {
                namespace,
                name,
                uid,
                ..
            } => self.evict(namespace, name, uid).await,
            Action::EditNode { node, edit, .. } => self.edit_node(node, edit).await,
            Action::RecordRemediation {
                machine,
                record,
                abandoned,
            } => {
                self.record_remediation(machine, record, abandoned.as_deref())
                    .await
            }
            Action::RestoreNode { node, uncordon, .. } => self.restore(node, *uncordon).await,
            Action::DeleteNode { expires, .. } if *expires <= clock::now() => {
                Err(ExecuteError::PermitExpired)
            }
            Action::DeleteNode { node, uid, .. } => {
                let nodes: Api<Node> = Api::all(self.workload_cluster()?);
                delete(&nodes, node, uid).await
            }
            Action::DeleteNodePassword { name, uid, .. } => {
                let secrets: Api<Secret> = Api::namespaced(self.workload_cluster()?, "kube-system");
                delete(&secrets, name, uid).await
            }
            Action::RemoveEtcdMember { operation, .. }
            | Action::RequestRepair { operation, .. }
            | Action::RequestShutdown(operation)
            | Action::RequestJoin { operation, .. }
            | Action::RequestDefragmentation { operation, .. }
            | Action::RequestRestart { operation, .. } => self.create_if_absent(&**operation).await,
            Action::DeleteEtcdObject { name, uid } => {
                k0s::delete_objects(&self.workload_cluster()?, name, uid)
                    .await
                    .map_err(failed_to(format!("delete EtcdMember {name}")))
            }
            Action::ApproveOperation {
                name, uid, expires, ..
            } => {
                let approval = node_change::permit_patch(Some(*expires));
                self.patch_operation(name, json!({"uid": uid, "annotations": approval}))
                    .await
            }
            Action::WithdrawApproval(ObjectVersion { name, version }) => {
                let none = node_change::permit_patch(None);
                self.patch_operation(
                    name,
                    json!({"resourceVersion": version, "annotations": none}),
                )
                .await
            }
            Action::RecordOperationHealth {
                name, health_check, ..
            } => {
                let record = json!({"annotations": node_change::health_check_patch(health_check)});
                self.patch_operation(name, record).await
            }
            Action::DeleteOperation { name, uid, .. } => {
                delete(&self.api::<MachineOperation>(), name, uid).await
            }
            Action::DeleteConfiguration { name, uid, .. } => self.remove(name, uid).await,
            Action::MarkInstalled {
                machine,
                configuration,
                version,
            } => self.mark_installed(machine, configuration, version).await,
            Action::PublishKubeconfig(kubeconfig) => self.publish(kubeconfig).await,
            Action::RenewKubeconfig {
                kubeconfig,
                version,
                ..
            } => self.renew(kubeconfig, version).await,
            Action::DeleteSecret { name, uid } => delete(&self.api::<Secret>(), name, uid).await,
        }
    }

    fn api<K>(&self) -> Api<K>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    /// Sets or removes an annotation, unless the cluster has changed since it was observed.
    async fn annotate_cluster(&self, key: &str, value: Option<String>) -> Result<(), ExecuteError> {
        let name = self.cluster.name_any();
        let patch = json!({"metadata": {
            "resourceVersion": self.cluster.resource_version(),
            "annotations": {key: value},
        }});
        let task = format!("annotate KubernetesCluster {name}");
        patch_if_exists(&self.api::<KubernetesCluster>(), &name, &patch, task).await
    }

    /// Adds or removes the cluster's finalizer, unless the cluster has changed since it was observed.
    async fn set_finalizer(&self, present: bool) -> Result<(), ExecuteError> {
        let name = self.cluster.name_any();
        finalizers::set(
            &self.api::<KubernetesCluster>(),
            labels::CLUSTER_CONTROLLER,
            self.cluster.meta(),
            labels::CLUSTER_FINALIZER,
            present,
        )
        .await
        .map_err(failed_to(format!(
            "update the finalizers of KubernetesCluster {name}"
        )))
    }

    /// Creates an object unless one of that name exists. An existing object is never overwritten.
    async fn create_if_absent<K>(&self, object: &K) -> Result<(), ExecuteError>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
        K: Clone + std::fmt::Debug + serde::Serialize + serde::de::DeserializeOwned,
    {
        let parameters = PostParams {
            field_manager: Some(labels::CLUSTER_CONTROLLER.to_owned()),
            ..PostParams::default()
        };
        let task = format!("create {} {}", K::kind(&()), object.name_any());
        match self.api::<K>().create(&parameters, object).await {
            Err(error) if is_status(&error, 409) => Ok(()),
            other => other.map(drop).map_err(failed_to(task)),
        }
    }

    async fn patch_operation(&self, name: &str, metadata: Value) -> Result<(), ExecuteError> {
        let patch = json!({"metadata": metadata});
        let task = format!("annotate MachineOperation {name}");
        patch_if_exists(&self.api::<MachineOperation>(), name, &patch, task).await
    }

    fn workload_cluster(&self) -> Result<Client, ExecuteError> {
        self.workload_cluster
            .clone()
            .ok_or(ExecuteError::NoWorkloadClient)
    }
}
