//! Executes the planned actions in order. Every action is idempotent. The first failure skips the
//! remaining actions, and the next reconcile plans again from the current state.

use std::collections::BTreeMap;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::{Node, Secret};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::jiff::Timestamp;
use kube::api::{DeleteParams, Patch, PatchParams, PostParams, Preconditions};
use kube::core::NamespaceResourceScope;
use kube::{Api, Client, Resource, ResourceExt};
use nico_api::names::MachineName;
use nico_api::{KubernetesCluster, Machine, MachineOperation, NixosConfiguration, labels};
use nico_runtime::category::{Categorized, Category};
use nico_runtime::{finalizers, status};
use rand::RngExt;
use serde_json::{Value, json};

use crate::action::Action;
use crate::kubeconfig::Kubeconfig;
use crate::naming;
use crate::observed::ObjectVersion;
use crate::ownership::is_owned_by;
use crate::plan::configuration::{BOOTSTRAP_TOKEN, JOIN_TOKEN, owner};
use crate::role::Role;
use crate::secrets::{copy_of, for_machines};
use crate::workload::k0s;

/// The error returned by a failed action.
#[derive(Debug, thiserror::Error)]
pub enum ExecuteError {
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
    /// Too much time has passed since the disruption check.
    #[error("the permit has expired; repeating the disruption check")]
    PermitExpired,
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
            Self::NoWorkloadClient => Category::Waiting,
            Self::NameTaken { .. } => Category::InvalidInput,
        }
    }
}

fn failed_to(what: impl Into<String>) -> impl FnOnce(kube::Error) -> ExecuteError {
    let what = what.into();
    move |source| ExecuteError::Write { what, source }
}

/// Executes actions for one cluster.
pub struct Executor<'a> {
    client: &'a Client,
    cluster: &'a KubernetesCluster,
    namespace: String,
    workload_cluster: Option<Client>,
}

impl<'a> Executor<'a> {
    /// Creates an executor. `cluster` must be the object from which the plan was computed.
    /// `workload_cluster` is the client for the workload cluster, if it is reachable.
    pub fn new(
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
    pub async fn perform(&self, action: &Action) -> Result<(), ExecuteError> {
        match action {
            Action::AddFinalizer => self.set_finalizer(true).await,
            Action::RemoveFinalizer => self.set_finalizer(false).await,
            Action::EndRollback => self.end_rollback().await,
            Action::Adopt { orphan, ran } => self.adopt(orphan, *ran).await,
            Action::SetSecretOwner { secret, owned } => self.set_secret_owner(secret, *owned).await,
            Action::Claim {
                machine,
                role,
                version,
            } => self.claim(machine, *role, version).await,
            Action::Release { machine, version } => self.release(machine, version).await,
            Action::CreateJoinToken => self.create_join_token().await,
            Action::RestoreJoinToken { copy } => self.restore_join_token(copy).await,
            Action::CopySecret { secret, copy } => self.copy_secret(secret, copy).await,
            Action::CreateConfiguration(configuration) => self.create(configuration).await,
            Action::DiscardConfiguration(deleted) => self.discard(deleted).await,
            Action::RecreateConfiguration(configuration) => self.recreate(configuration).await,
            Action::UpdateConfiguration(configuration)
            | Action::StageConfiguration(configuration)
            | Action::UpdateJoinTarget(configuration)
            | Action::RenewPermit(configuration)
            | Action::RecordHealth(configuration)
            | Action::CompleteUpdate(configuration)
            | Action::RollBackConfiguration { configuration, .. }
            | Action::RecordFailure { configuration, .. } => self.apply(configuration).await,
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
            Action::RestoreNode { node, uncordon, .. } => self.restore(node, *uncordon).await,
            Action::DeleteNode { expires, .. } if *expires <= Timestamp::now() => {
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
            Action::RemoveEtcdMember { operation, .. } | Action::RequestJoin { operation, .. } => {
                self.create_if_absent(&**operation).await
            }
            Action::DeleteEtcdObject { name, uid } => {
                k0s::delete_objects(&self.workload_cluster()?, name, uid)
                    .await
                    .map_err(failed_to(format!("delete EtcdMember {name}")))
            }
            Action::ApproveOperation {
                name, uid, expires, ..
            } => {
                let approval =
                    json!({labels::APPROVED: "true", labels::PERMIT_EXPIRES: expires.to_string()});
                self.patch_operation(name, json!({"uid": uid, "annotations": approval}))
                    .await
            }
            Action::WithdrawApproval(ObjectVersion { name, version }) => {
                let none = json!({labels::APPROVED: null, labels::PERMIT_EXPIRES: null});
                self.patch_operation(
                    name,
                    json!({"resourceVersion": version, "annotations": none}),
                )
                .await
            }
            Action::RecordOperationHealth {
                name, health_check, ..
            } => {
                let record = json!({"annotations": {labels::HEALTH_CHECK: health_check}});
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

    async fn end_rollback(&self) -> Result<(), ExecuteError> {
        let name = self.cluster.name_any();
        let patch = json!({"metadata": {
            "resourceVersion": self.cluster.resource_version(),
            "annotations": {labels::ROLLBACK: null},
        }});
        let task = format!("end the rollback of KubernetesCluster {name}");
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

    /// Replaces an orphan's stale owner reference with this cluster, before the garbage collector
    /// deletes the orphan.
    async fn adopt(&self, orphan: &ObjectVersion, ran: bool) -> Result<(), ExecuteError> {
        let patch = json!({"metadata": {
            "resourceVersion": orphan.version,
            "ownerReferences": [owner(self.cluster)],
            "annotations": {labels::RESTORED: ran.then_some("true")},
        }});
        let task = format!("adopt {}", orphan.name);
        patch_if_exists(
            &self.api::<NixosConfiguration>(),
            &orphan.name,
            &patch,
            task,
        )
        .await
    }

    async fn set_secret_owner(
        &self,
        secret: &ObjectVersion,
        owned: bool,
    ) -> Result<(), ExecuteError> {
        let owners = owner(self.cluster).filter(|_| owned);
        let patch = json!({"metadata": {
            "resourceVersion": secret.version,
            "ownerReferences": owners.map(|owner| [owner]),
        }});
        let task = format!("set the owner of Secret {}", secret.name);
        patch_if_exists(&self.api::<Secret>(), &secret.name, &patch, task).await
    }

    async fn claim(
        &self,
        machine: &MachineName,
        role: Role,
        version: &str,
    ) -> Result<(), ExecuteError> {
        let cluster = naming::label_value(&self.cluster.name_any());
        self.patch_machine(
            machine,
            &json!({"metadata": {
                "resourceVersion": version,
                "labels": {labels::CLUSTER: cluster, labels::ROLE: role.as_str()},
                "annotations": {labels::CLUSTER_UID: self.cluster.uid()},
            }}),
        )
        .await
    }

    async fn release(&self, machine: &MachineName, version: &str) -> Result<(), ExecuteError> {
        let released = self
            .patch_machine(
                machine,
                &json!({"metadata": {
                    "resourceVersion": version,
                    "labels": {labels::CLUSTER: null, labels::ROLE: null},
                    "annotations": {labels::CLUSTER_UID: null},
                }}),
            )
            .await;
        match released {
            Err(ExecuteError::Write { source, .. }) if is_status(&source, 404) => Ok(()),
            other => other,
        }
    }

    async fn mark_installed(
        &self,
        machine: &MachineName,
        configuration: &str,
        version: &str,
    ) -> Result<(), ExecuteError> {
        self.patch_machine(
            machine,
            &json!({"metadata": {
                "resourceVersion": version,
                "annotations": {labels::FULL_INSTALLATION_APPLIED: configuration},
            }}),
        )
        .await
    }

    /// Patches a Machine's metadata, unless the Machine has changed since it was read.
    async fn patch_machine(
        &self,
        machine: &MachineName,
        patch: &Value,
    ) -> Result<(), ExecuteError> {
        let patched = self
            .api::<Machine>()
            .patch_metadata(machine.as_str(), &parameters(), &Patch::Merge(patch))
            .await;
        match patched {
            Err(error) if is_status(&error, 409) => Err(ExecuteError::ClaimLost {
                machine: machine.clone(),
            }),
            other => other
                .map(drop)
                .map_err(failed_to(format!("update Machine {machine}"))),
        }
    }

    async fn create_join_token(&self) -> Result<(), ExecuteError> {
        let name = naming::join_token(&self.cluster.name_any());
        let bytes = |token: String| ByteString(token.into_bytes());
        let data = [
            (JOIN_TOKEN, bytes(random_text(48))),
            (BOOTSTRAP_TOKEN, bytes(bootstrap_token())),
        ]
        .into();
        let secret = self.new_secret(&name, data, BTreeMap::new());
        self.create_if_absent(&secret).await
    }

    /// Recreates the join token Secret from its copy.
    async fn restore_join_token(&self, copy: &str) -> Result<(), ExecuteError> {
        let copy = self.secret(copy).await?;
        let name = naming::join_token(&self.cluster.name_any());
        let secret = self.new_secret(&name, for_machines(&copy), BTreeMap::new());
        self.create_if_absent(&secret).await
    }

    async fn copy_secret(&self, name: &str, copy: &str) -> Result<(), ExecuteError> {
        let source = self.secret(name).await?;
        if copy_of(&self.cluster.name_any(), &source).as_deref() != Some(copy) {
            let name = name.to_owned();
            return Err(ExecuteError::SecretChanged { name });
        }
        let annotations = [(labels::COPY_OF.to_owned(), name.to_owned())].into();
        let secret = Secret {
            immutable: Some(true),
            ..self.new_secret(copy, for_machines(&source), annotations)
        };
        self.create_if_absent(&secret).await
    }

    async fn secret(&self, name: &str) -> Result<Secret, ExecuteError> {
        let found = self.api::<Secret>().get_opt(name).await;
        let found = found.map_err(failed_to(format!("read Secret {name}")))?;
        found.ok_or_else(|| ExecuteError::SecretChanged {
            name: name.to_owned(),
        })
    }

    async fn publish(&self, kubeconfig: &Kubeconfig) -> Result<(), ExecuteError> {
        let name = naming::kubeconfig(&self.cluster.name_any());
        let text = kubeconfig.to_bytes();
        let machine = kubeconfig.machine().to_string();
        let annotations = [(labels::KUBECONFIG_MACHINE.to_owned(), machine)].into();
        let data = [("kubeconfig", text.clone()), ("value", text)].into();
        let secret = self.new_secret(&name, data, annotations);
        self.create_if_absent(&secret).await
    }

    /// Replaces the kubeconfig in its Secret, unless the Secret has changed since it was read. The
    /// update is atomic: readers see either the old or the new kubeconfig.
    async fn renew(&self, kubeconfig: &Kubeconfig, version: &str) -> Result<(), ExecuteError> {
        let name = naming::kubeconfig(&self.cluster.name_any());
        let text = kubeconfig.to_bytes();
        let patch = json!({
            "metadata": {
                "resourceVersion": version,
                "annotations": {labels::KUBECONFIG_MACHINE: kubeconfig.machine().as_str()},
            },
            "data": {"kubeconfig": text, "value": text},
        });
        let task = format!("update Secret {name}");
        patch_if_exists(&self.api::<Secret>(), &name, &patch, task).await
    }

    /// Builds a Secret for the cluster. See [`have_owner`](nico_cluster_plan::secrets::have_owner)
    /// for why it has no owner reference yet.
    fn new_secret(
        &self,
        name: &str,
        data: BTreeMap<&str, ByteString>,
        annotations: BTreeMap<String, String>,
    ) -> Secret {
        let cluster = naming::label_value(&self.cluster.name_any());
        Secret {
            metadata: ObjectMeta {
                name: Some(name.to_owned()),
                labels: Some([(labels::CLUSTER.to_owned(), cluster)].into()),
                annotations: Some(annotations).filter(|annotations| !annotations.is_empty()),
                ..ObjectMeta::default()
            },
            type_: Some("Opaque".to_owned()),
            data: Some(
                data.into_iter()
                    .map(|(key, value)| (key.to_owned(), value))
                    .collect(),
            ),
            ..Secret::default()
        }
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

    async fn create(&self, configuration: &NixosConfiguration) -> Result<(), ExecuteError> {
        let name = configuration.name_any();
        let existing = self
            .api::<NixosConfiguration>()
            .get_metadata_opt(&name)
            .await
            .map_err(failed_to(format!("read NixosConfiguration {name}")))?;
        if existing.is_some_and(|existing| !is_owned_by(&existing.metadata, self.cluster)) {
            return Err(ExecuteError::NameTaken { name });
        }
        self.apply(configuration).await
    }

    async fn discard(&self, deleted: &ObjectVersion) -> Result<(), ExecuteError> {
        let patch = json!({"metadata": {"resourceVersion": deleted.version, "finalizers": null}});
        let task = format!("remove the finalizer from {}", deleted.name);
        patch_if_exists(
            &self.api::<NixosConfiguration>(),
            &deleted.name,
            &patch,
            task,
        )
        .await
    }

    /// Creates a configuration with a status. The owner is written last, because the configuration controller
    /// ignores an object that has neither. After an interruption, the cluster adopts the object as an orphan.
    async fn recreate(&self, copy: &NixosConfiguration) -> Result<(), ExecuteError> {
        let mut object = copy.clone();
        let (status, owners) = (
            object.status.take(),
            object.metadata.owner_references.take(),
        );
        self.create(&object).await?;
        status::apply(self.client, labels::CONFIGURATION_CONTROLLER, copy, status)
            .await
            .map_err(failed_to(format!(
                "restore the status of {}",
                copy.name_any()
            )))?;
        object.metadata.owner_references = owners;
        self.apply(&object).await
    }

    async fn remove(&self, name: &str, uid: &str) -> Result<(), ExecuteError> {
        let api = self.api::<NixosConfiguration>();
        let approval = json!({"metadata": {"annotations": {labels::REMOVAL_APPROVED: uid}}});
        let task = format!("approve the removal of NixosConfiguration {name}");
        patch_if_exists(&api, name, &approval, task).await?;
        delete(&api, name, uid).await
    }

    async fn apply(&self, configuration: &NixosConfiguration) -> Result<(), ExecuteError> {
        let name = configuration.name_any();
        self.api::<NixosConfiguration>()
            .patch_metadata(&name, &parameters().force(), &Patch::Apply(configuration))
            .await
            .map(drop)
            .map_err(failed_to(format!("apply NixosConfiguration {name}")))
    }

    /// Sets an annotation, or removes it if `value` is `None`.
    async fn annotate_configuration(
        &self,
        name: &str,
        key: &str,
        value: Option<&str>,
    ) -> Result<(), ExecuteError> {
        let patch = json!({"metadata": {"annotations": {key: value}}});
        self.api::<NixosConfiguration>()
            .patch_metadata(name, &parameters(), &Patch::Merge(patch))
            .await
            .map(drop)
            .map_err(failed_to(format!("annotate NixosConfiguration {name}")))
    }

    async fn drain(
        &self,
        node: &str,
        since: Timestamp,
        attempt: &str,
        cordon: bool,
    ) -> Result<(), ExecuteError> {
        let mut patch = json!({"metadata": {"annotations": {
            labels::DRAINING_SINCE: since.to_string(), labels::DRAINING_FOR: attempt,
        }}});
        if cordon {
            patch["metadata"]["annotations"][labels::CORDONED] = json!("true");
            patch["spec"] = json!({"unschedulable": true});
        }
        self.patch_node(node, &patch).await
    }

    async fn restore(&self, node: &str, uncordon: bool) -> Result<(), ExecuteError> {
        let mut patch = json!({"metadata": {"annotations": {
            labels::DRAINING_SINCE: null, labels::DRAINING_FOR: null, labels::CORDONED: null,
        }}});
        if uncordon {
            patch["spec"] = json!({"unschedulable": null});
        }
        self.patch_node(node, &patch).await
    }

    async fn patch_node(&self, node: &str, patch: &Value) -> Result<(), ExecuteError> {
        let nodes: Api<Node> = Api::all(self.workload_cluster()?);
        let task = format!("update Node {node} in the workload cluster");
        patch_if_exists(&nodes, node, patch, task).await
    }

    async fn evict(&self, namespace: &str, name: &str, uid: &str) -> Result<(), ExecuteError> {
        let evicted =
            nico_drain::pods::evict(&self.workload_cluster()?, namespace, name, uid).await;
        evicted.map_err(failed_to(format!("evict Pod {namespace}/{name}")))
    }

    fn workload_cluster(&self) -> Result<Client, ExecuteError> {
        self.workload_cluster
            .clone()
            .ok_or(ExecuteError::NoWorkloadClient)
    }
}

/// Deletes the object with this UID. Succeeds if the object is already gone or has been replaced.
async fn delete<K>(api: &Api<K>, name: &str, uid: &str) -> Result<(), ExecuteError>
where
    K: Resource<DynamicType = ()> + Clone + std::fmt::Debug + serde::de::DeserializeOwned,
{
    let parameters = DeleteParams {
        preconditions: Some(Preconditions {
            uid: Some(uid.to_owned()),
            resource_version: None,
        }),
        ..DeleteParams::background()
    };
    match api.delete(name, &parameters).await {
        Err(error) if is_status(&error, 404) || is_status(&error, 409) => Ok(()),
        other => other
            .map(drop)
            .map_err(failed_to(format!("delete {} {name}", K::kind(&())))),
    }
}

/// Patches an object. Succeeds if the object no longer exists.
async fn patch_if_exists<K>(
    api: &Api<K>,
    name: &str,
    patch: &Value,
    task: String,
) -> Result<(), ExecuteError>
where
    K: Clone + std::fmt::Debug + serde::de::DeserializeOwned,
{
    let patched = api
        .patch_metadata(name, &parameters(), &Patch::Merge(patch))
        .await;
    match patched {
        Err(error) if is_status(&error, 404) => Ok(()),
        other => other.map(drop).map_err(failed_to(task)),
    }
}

fn parameters() -> PatchParams {
    PatchParams::apply(labels::CLUSTER_CONTROLLER)
}

fn is_status(error: &kube::Error, code: u16) -> bool {
    matches!(error, kube::Error::Api(status) if status.code == code)
}

/// Generates a kubeadm bootstrap token: two groups of 6 and 16 lower-case letters and digits, separated
/// by a dot. k3s and RKE2 servers reject this format, so they use a separate token without a dot.
fn bootstrap_token() -> String {
    format!("{}.{}", random_text(6), random_text(16))
}

/// Generates random lower-case letters and digits, seeded from the operating system.
fn random_text(length: usize) -> String {
    const ALPHABET: &[u8] = b"abcdefghijklmnopqrstuvwxyz0123456789";
    let mut random = rand::rng();
    (0..length)
        .map(|_| char::from(ALPHABET[random.random_range(0..ALPHABET.len())]))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bootstrap_token_is_random_and_has_the_kubeadm_format() {
        let token = bootstrap_token();
        let (id, secret) = token.split_once('.').unwrap();
        assert_eq!((id.len(), secret.len()), (6, 16));
        let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
        assert!(token.replace('.', "").chars().all(is_plain), "{token}");
        assert_ne!(token, bootstrap_token());
    }
}
