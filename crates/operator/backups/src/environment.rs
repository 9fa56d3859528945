//! What the controllers share, and the requests that they have in common.

use std::collections::HashMap;
use std::fmt::Debug;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use k8s_openapi::api::core::v1::Secret;
use kube::api::ListParams;
use kube::core::{DeserializeGuard, NamespaceResourceScope};
use kube::{Api, Client, Resource, ResourceExt};
use nico_api::{Machine, labels};
use nico_cluster_plan::naming;
use nico_cluster_plan::role::Role;
use nico_runtime::context::Context;
use nico_runtime::events::{Event, EventKind};
use nico_ssh::Access;
use serde::de::DeserializeOwned;
use tokio::sync::OwnedMutexGuard;

use crate::error::Error;
use crate::hosts::Hosts;

/// The directory for the backups of clusters without S3.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Directory {
    /// The directory outlasts the operator (`NICO_BACKUP_DIRECTORY`).
    Durable(PathBuf),
    /// The directory may be emptied at any restart, so only the copies on nodes count.
    Cache(PathBuf),
}

/// Settings of the controllers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The directory for the backups of clusters without S3.
    pub directory: Directory,
    /// Whether Machines may refer to Secrets of other namespaces (`NIO_ALLOW_CROSS_NAMESPACE_SECRETS`).
    pub allow_cross_namespace_secrets: bool,
}

/// A kind of NICO, or a Secret.
pub(crate) trait Kind:
    Resource<DynamicType = (), Scope = NamespaceResourceScope>
    + Clone
    + Debug
    + DeserializeOwned
    + Send
    + Sync
    + 'static
{
}

impl<K> Kind for K where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
        + Clone
        + Debug
        + DeserializeOwned
        + Send
        + Sync
        + 'static
{
}

/// The dependencies of a reconcile.
pub(crate) struct Environment {
    pub(crate) context: Context,
    pub(crate) hosts: Hosts,
    pub(crate) directory: Directory,
    locks: Mutex<HashMap<String, Arc<tokio::sync::Mutex<()>>>>,
}

impl Environment {
    pub(crate) fn new(context: Context, settings: Settings) -> Self {
        let (client, namespace) = (context.client.clone(), &context.namespace);
        let access = Access::new(client, namespace, settings.allow_cross_namespace_secrets);
        Self {
            hosts: Hosts::new(access, &context.fence),
            directory: settings.directory,
            locks: Mutex::default(),
            context,
        }
    }

    pub(crate) fn api<K: Kind>(&self, namespace: &str) -> Api<K> {
        Api::namespaced(self.context.client.clone(), namespace)
    }

    /// Lists the objects that can be parsed.
    pub(crate) async fn list<K: Kind>(
        &self,
        namespace: &str,
        parameters: &ListParams,
    ) -> Result<Vec<K>, Error> {
        let all = self
            .api::<DeserializeGuard<K>>(namespace)
            .list(parameters)
            .await?;
        Ok(all.into_iter().filter_map(|it| it.0.ok()).collect())
    }

    /// Lists the Machines that a cluster has claimed for a role, by name. One that cannot be parsed is an error, because
    /// a restore that left it out would leave its old data running.
    pub(crate) async fn machines(
        &self,
        namespace: &str,
        cluster: &str,
        role: Role,
    ) -> Result<Vec<Machine>, Error> {
        let (cluster, role) = (naming::label_value(cluster), role.as_str());
        let selector = format!("{}={cluster},{}={role}", labels::CLUSTER, labels::ROLE);
        let api = self.api::<DeserializeGuard<Machine>>(namespace);
        let all = api.list(&ListParams::default().labels(&selector)).await?;
        let parse = |it: DeserializeGuard<Machine>| {
            let name = it.name_any();
            it.0.map_err(|it| Error::Failed(format!("cannot parse Machine {name}: {}", it.error)))
        };
        let mut machines: Vec<_> = all.into_iter().map(parse).collect::<Result<_, _>>()?;
        machines.sort_by_key(ResourceExt::name_any);
        Ok(machines)
    }

    /// Waits until no other reconcile does the same `work` for a cluster.
    pub(crate) async fn lock(
        &self,
        work: &str,
        namespace: &str,
        cluster: &str,
    ) -> OwnedMutexGuard<()> {
        let lock = {
            let mut locks = self.locks.lock().unwrap_or_else(PoisonError::into_inner);
            locks.retain(|_, lock| Arc::strong_count(lock) > 1);
            locks
                .entry(format!("{work}/{namespace}/{cluster}"))
                .or_default()
                .clone()
        };
        lock.lock_owned().await
    }

    pub(crate) async fn record(
        &self,
        object: &impl Kind,
        kind: EventKind,
        reason: &'static str,
        note: String,
    ) {
        let event = Event {
            kind,
            reason,
            action: "Reconcile",
            note,
        };
        self.context.events.publish(object, event).await;
    }
}

pub(crate) async fn secret(client: &Client, namespace: &str, name: &str) -> Result<Secret, Error> {
    let secret = Api::<Secret>::namespaced(client.clone(), namespace)
        .get_opt(name)
        .await?;
    secret.ok_or_else(|| Error::Failed(format!("Secret {name} does not exist")))
}

/// Returns the text of a key, without the line break that an editor adds.
pub(crate) fn text_of(secret: &Secret, key: &str) -> Option<String> {
    let value = secret.data.as_ref()?.get(key)?;
    Some(encoding_rs::UTF_8.decode(&value.0).0.trim().to_owned())
}
