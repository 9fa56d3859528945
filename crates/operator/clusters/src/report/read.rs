//! Observes a cluster once, as the controller would, without running a controller.

use k8s_openapi::jiff::Timestamp;
use kube::api::ListParams;
use kube::core::{DeserializeGuard, NamespaceResourceScope};
use kube::runtime::reflector::{self, Store};
use kube::runtime::watcher::Event;
use kube::{Api, Client, Resource};
use serde::de::DeserializeOwned;

use crate::inspections::Inspections;
use crate::observe::{ObserveError, Observer, reading};
use crate::observed::Observed;
use crate::settings::Settings;
use crate::source::Sources;
use crate::workload::Workloads;

/// Reads all state that the plan for a cluster depends on. Returns `None` if the cluster does not
/// exist. Machines are not contacted, so anything that requires SSH remains unknown.
///
/// # Errors
/// Fails if the Kubernetes API rejects a request or does not respond.
pub async fn read(
    client: &Client,
    settings: &Settings,
    namespace: &str,
    cluster: &str,
    now: Timestamp,
) -> Result<Option<Observed>, ObserveError> {
    let (machines, configurations, clusters) = tokio::try_join!(
        all(client, namespace, "Machines"),
        all(client, namespace, "NixosConfigurations"),
        all(client, namespace, "KubernetesClusters"),
    )?;
    let observer = Observer {
        client: client.clone(),
        machines,
        configurations,
        clusters,
        sources: Sources::new(client.clone(), settings),
        hosts: None,
        inspections: Inspections::default(),
        workloads: Workloads::default(),
        kubeconfig_interval: settings.kubeconfig_interval,
    };
    observer.observe(namespace, cluster, now).await
}

/// Lists all objects of a kind into a store, in place of a watch cache.
async fn all<K>(
    client: &Client,
    namespace: &str,
    kinds: &'static str,
) -> Result<Store<DeserializeGuard<K>>, ObserveError>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    K: Clone + std::fmt::Debug + DeserializeOwned + 'static,
{
    let api: Api<DeserializeGuard<K>> = Api::namespaced(client.clone(), namespace);
    let list = match api.list(&ListParams::default()).await {
        Err(kube::Error::Api(status)) if status.code == 404 => {
            return Err(ObserveError::NotInstalled { kinds });
        }
        other => other.map_err(reading(format!("the {kinds} in namespace {namespace}")))?,
    };
    let (store, mut writer) = reflector::store();
    writer.apply_watcher_event(&Event::Init);
    for object in list.items {
        writer.apply_watcher_event(&Event::InitApply(object));
    }
    writer.apply_watcher_event(&Event::InitDone);
    Ok(store)
}
