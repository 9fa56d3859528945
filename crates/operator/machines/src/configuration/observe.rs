//! Reads the inputs of a reconcile: the object, its Machine, the configuration that has claimed the
//! Machine (the holder) and the desired state.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client, ResourceExt};
use nico_api::labels::{CLUSTER, CONFIGURATION_FINALIZER};
use nico_api::nixos_configuration::Step;
use nico_api::reason::ConfigurationReason;
use nico_api::{KubernetesCluster, Machine, NixosConfiguration};
use nico_git::Credentials;
use nico_runtime::category::{Categorized, Category};
use nico_runtime::deletion;

use super::desired::{Blocker, Desired, Purpose, Request, reconcile_at};
use super::files::{self, Missing};
use super::plan::removal::{is_cluster_member, lacks_approval, stops_kubernetes_first};
use crate::claim::{self, Holder};
use crate::git::{Freshness, Mirrors};

/// The inputs of one reconcile.
#[derive(Clone, Debug)]
pub(super) struct Observed {
    /// The object, without its `deletionTimestamp` for as long as the deletion waits for its cluster.
    pub(super) configuration: NixosConfiguration,
    /// The Machine in the spec or, during deletion, the Machine that the configuration was applied
    /// to.
    pub(super) machine: Option<Machine>,
    pub(super) holder: Holder,
    /// A Machine that the spec used to refer to and that this configuration has not released yet.
    pub(super) previous_machine: Option<Machine>,
    /// The desired state of the machine. `None` if this reconcile does not need it.
    pub(super) desired: Option<Result<Desired, Blocker>>,
    /// The state after a reset, while the cluster waits for that system to be staged.
    pub(super) reset: Option<Desired>,
    /// Whether a standalone configuration is deleted only with its namespace or its CRD.
    pub(super) is_deleted_indirectly: bool,
}

/// Reads the inputs of reconciles.
pub(super) struct Observer {
    pub(super) client: Client,
    pub(super) mirrors: Mirrors,
    /// Whether the operator has rights only in some namespaces.
    is_limited: bool,
    /// The last seen trigger of each object, by UID. A new trigger bypasses the cached Git lookup.
    seen: Mutex<HashMap<String, Trigger>>,
}

/// The generation and the `reconcile-at` annotation. After changing either, a user expects a fresh
/// Git lookup.
type Trigger = (Option<i64>, Option<String>);

impl Observer {
    pub(super) fn new(client: Client, mirrors: Mirrors, is_limited: bool) -> Self {
        Self {
            client,
            mirrors,
            is_limited,
            seen: Mutex::default(),
        }
    }

    /// Reads a configuration and its related objects. Returns `None` if it no longer exists.
    ///
    /// # Errors
    /// Returns any API error.
    pub(super) async fn observe(
        &self,
        namespace: &str,
        name: &str,
    ) -> Result<Option<Observed>, kube::Error> {
        let api: Api<NixosConfiguration> = Api::namespaced(self.client.clone(), namespace);
        let Some(mut configuration) = api.get_opt(name).await? else {
            return Ok(None);
        };
        if self.deletion_awaits_cluster(&configuration).await? {
            configuration.metadata.deletion_timestamp = None;
        }
        let machines: Api<Machine> = Api::namespaced(self.client.clone(), namespace);
        let applied_machine = configuration
            .status
            .as_ref()
            .and_then(|status| status.target_machine.as_deref());
        let named = configuration.spec.machine_ref.name.as_str();
        let is_deleted = configuration.metadata.deletion_timestamp.is_some();
        let target = applied_machine.filter(|_| is_deleted).unwrap_or(named);
        let machine = machines.get_opt(target).await?;
        let holder = match &machine {
            Some(machine) => self.holder(machine, &configuration).await?,
            None => Holder::Unclaimed,
        };
        let previous_machine = match applied_machine {
            Some(applied_machine) if applied_machine != target => machines
                .get_opt(applied_machine)
                .await?
                .filter(|machine| claim::holder(machine, name) == Holder::This),
            _ => None,
        };
        let is_deleted_indirectly = is_deleted
            && !is_cluster_member(&configuration)
            && deletion::is_indirect::<NixosConfiguration>(
                &self.client,
                namespace,
                self.is_limited,
            )
            .await?;
        let desired = match (&machine, purpose(&configuration)) {
            _ if is_deleted_indirectly => None,
            // Stopping Kubernetes must not wait for an unresponsive Git server.
            (Some(machine), _) if stops_kubernetes_first(&configuration, machine) => None,
            (Some(machine), Some(purpose)) => {
                Some(self.desired(&configuration, machine, purpose).await?)
            }
            _ => None,
        };
        let reset = match &machine {
            Some(machine)
                if !is_deleted
                    && configuration.lacks_reset()
                    && configuration.is_reset_requested() =>
            {
                self.desired(&configuration, machine, Purpose::Remove)
                    .await?
                    .ok()
            }
            _ => None,
        };
        Ok(Some(Observed {
            configuration,
            machine,
            holder,
            previous_machine,
            desired,
            reset,
            is_deleted_indirectly,
        }))
    }

    /// Returns whether a cluster has yet to replace a deleted configuration, or to approve its removal. The
    /// configuration stays in effect until then, so that an update in progress is completed or rolled back.
    async fn deletion_awaits_cluster(
        &self,
        configuration: &NixosConfiguration,
    ) -> Result<bool, kube::Error> {
        let is_undecided = configuration.metadata.deletion_timestamp.is_some()
            && has_finalizer(configuration)
            && lacks_approval(configuration);
        let Some(owner) = configuration.owning_cluster().filter(|_| is_undecided) else {
            return Ok(false);
        };
        let namespace = configuration.namespace().unwrap_or_default();
        let clusters: Api<KubernetesCluster> = Api::namespaced(self.client.clone(), &namespace);
        match clusters.get_metadata(&owner.name).await {
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(false),
            cluster => {
                let cluster = cluster?;
                // In a foreground deletion, a cluster that has finished waits for its configurations.
                let has_finished = cluster.metadata.deletion_timestamp.is_some()
                    && !cluster
                        .finalizers()
                        .iter()
                        .any(|it| it == nico_api::labels::CLUSTER_FINALIZER);
                Ok(cluster.uid().as_ref() == Some(&owner.uid) && !has_finished)
            }
        }
    }

    /// Drops the state kept for a deleted object.
    pub(super) fn forget(&self, uid: &str) {
        let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        seen.remove(uid);
    }

    /// Determines which configuration has claimed the Machine. A claim is ignored as stale if the
    /// claiming configuration was deleted, or if neither its spec nor its status names the Machine.
    async fn holder(
        &self,
        machine: &Machine,
        configuration: &NixosConfiguration,
    ) -> Result<Holder, kube::Error> {
        let Holder::Other(other) = claim::holder(machine, &configuration.name_any()) else {
            return Ok(claim::holder(machine, &configuration.name_any()));
        };
        let namespace = configuration.namespace().unwrap_or_default();
        let api: Api<NixosConfiguration> = Api::namespaced(self.client.clone(), &namespace);
        let is_alive = api.get_opt(&other).await?.is_some_and(|holder| {
            let applied_machine = holder.status.and_then(|status| status.target_machine);
            let name = machine.name_any();
            holder.spec.machine_ref.name == name || applied_machine == Some(name)
        });
        Ok(if is_alive {
            Holder::Other(other)
        } else {
            Holder::Unclaimed
        })
    }

    pub(super) async fn desired(
        &self,
        configuration: &NixosConfiguration,
        machine: &Machine,
        purpose: Purpose,
    ) -> Result<Result<Desired, Blocker>, kube::Error> {
        let request = match Request::read(configuration, purpose) {
            Ok(request) => request,
            Err(blocker) => return Ok(Err(blocker)),
        };
        let credentials = match self.credentials(configuration).await? {
            Ok(credentials) => request.credentials(&credentials),
            Err(blocker) => return Ok(Err(blocker)),
        };
        let missing = match purpose {
            Purpose::Install => Missing::Fail,
            Purpose::Remove => Missing::Omit,
        };
        let namespace = configuration.namespace().unwrap_or_default();
        let specs = &configuration.spec.additional_files;
        let mut files = match files::gather(&self.client, &namespace, specs, machine, missing).await
        {
            Ok(files) => files,
            Err(files::FileError::Api { source, .. }) => return Err(source),
            Err(error) => return Ok(Err(blocker(Step::Files, error.reason(), &error))),
        };
        if configuration.labels().contains_key(CLUSTER) {
            files.withhold(specs);
        }
        let mirror = match self.mirrors.get(&request.repository, &credentials) {
            Ok(mirror) => mirror,
            Err(error) => return Ok(Err(blocker(Step::Source, error.reason(), &error))),
        };
        let freshness = self.freshness(configuration);
        let commit = match mirror.resolve(&request.reference, freshness).await {
            Ok(commit) => commit,
            Err(failure) => {
                return Ok(Err(Blocker {
                    retry_in: Some(failure.retry_in),
                    ..blocker(Step::Source, failure.error.reason(), &*failure.error)
                }));
            }
        };
        Ok(Ok(Desired::new(
            configuration,
            request,
            credentials,
            commit,
            files,
        )))
    }

    pub(super) async fn credentials(
        &self,
        configuration: &NixosConfiguration,
    ) -> Result<Result<Credentials, Blocker>, kube::Error> {
        let Some(reference) = &configuration.spec.credentials_ref else {
            return Ok(Ok(Credentials::Anonymous));
        };
        let namespace = configuration.namespace().unwrap_or_default();
        let api: Api<Secret> = Api::namespaced(self.client.clone(), &namespace);
        let missing = |message| Blocker {
            step: Some(Step::Source),
            reason: ConfigurationReason::SecretNotFound,
            message,
            category: Category::Waiting,
            retry_in: None,
        };
        let name = &reference.name;
        let secret = match nico_api::names::is_object_name(name) {
            true => api.get_opt(name).await?,
            false => None,
        };
        Ok(match secret {
            None => Err(missing(format!(
                "Secret {namespace}/{name} in spec.credentialsRef does not exist"
            ))),
            Some(secret) => {
                Credentials::from_secret(&secret).map_err(|error| missing(error.to_string()))
            }
        })
    }

    /// Requires a fresh Git lookup if the user changed the object since the last reconcile.
    fn freshness(&self, configuration: &NixosConfiguration) -> Freshness {
        let trigger = (
            configuration.metadata.generation,
            reconcile_at(configuration).map(str::to_owned),
        );
        let uid = configuration.uid().unwrap_or_default();
        let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        match seen.insert(uid, trigger.clone()) {
            Some(before) if before != trigger => Freshness::Now,
            _ => Freshness::Shared,
        }
    }
}

/// Returns the purpose of changing the host, or `None` if nothing has to be applied.
fn purpose(configuration: &NixosConfiguration) -> Option<Purpose> {
    if configuration.metadata.deletion_timestamp.is_none() {
        return Some(Purpose::Install);
    }
    let flake = configuration.spec.on_remove_flake.as_deref();
    let has_flake = flake.is_some_and(|flake| !flake.is_empty());
    (has_flake && has_finalizer(configuration) && !lacks_approval(configuration))
        .then_some(Purpose::Remove)
}

/// Returns whether the object has this controller's finalizer.
pub(super) fn has_finalizer(configuration: &NixosConfiguration) -> bool {
    let mut finalizers = configuration.metadata.finalizers.iter().flatten();
    finalizers.any(|finalizer| finalizer == CONFIGURATION_FINALIZER)
}

fn blocker<E: Categorized + std::fmt::Display>(
    step: Step,
    reason: ConfigurationReason,
    error: &E,
) -> Blocker {
    Blocker {
        step: Some(step),
        reason,
        message: error.to_string(),
        category: error.category(),
        retry_in: None,
    }
}
