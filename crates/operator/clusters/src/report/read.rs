//! Observes a cluster once, as the controller would, without running a controller.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use kube::api::ListParams;
use kube::core::{DeserializeGuard, NamespaceResourceScope};
use kube::runtime::reflector::{self, Store};
use kube::runtime::watcher::Event;
use kube::{Api, Client, Resource, ResourceExt};
use nico_api::reason::ClusterReason;
use nico_api::{KubernetesCluster, Machine, NixosConfiguration, labels};
use nico_cluster_plan::naming;
use nico_cluster_plan::observed::{
    KubeconfigState, Observed, OwnedSecret, Problem, Source, Workload,
};
use nico_cluster_plan::plan::configuration::uses_bootstrap_token;
use nico_cluster_plan::secrets::Secrets;
use nico_terminal::text::printable;
use serde::de::DeserializeOwned;

use crate::evaluations::Evaluations;
use crate::examinations::Examinations;
use crate::failing_request::cause_of;
use crate::inspections::Inspections;
use crate::observe::{LastReads, ObserveError, Observer, reading};
use crate::settings::Settings;
use crate::source::Sources;
use crate::workload::{Workloads, residents};

/// The timeout for reading all Pods of the workload cluster. Without them, a plan only lacks the effects of its drains.
const PODS_TIMEOUT: Duration = Duration::from_secs(30);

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
        is_limited: false,
        inspections: Inspections::default(),
        last_reads: LastReads::default(),
        examinations: Examinations::default(),
        evaluations: Evaluations::default(),
        workloads: Workloads::default(),
        kubeconfig_interval: settings.kubeconfig_interval,
    };
    let Some(mut observed) = observer.observe(namespace, cluster, now).await? else {
        return Ok(None);
    };
    let client = observer.workloads.client(observed.uid()).await;
    if let (Workload::Reachable(view), Some(client)) = (&mut observed.workload, client) {
        let pods = tokio::time::timeout(PODS_TIMEOUT, residents::read_all(&client, now)).await;
        view.all_pods = Some(Box::new(match pods {
            Ok(answer) => answer.map_err(|error| printable(&cause_of(&error))),
            Err(_) => Err(format!("no answer within {} s", PODS_TIMEOUT.as_secs())),
        }));
    }
    Ok(Some(observed))
}

/// Like [`read`], for a user who may not read Secrets, or for a cluster that does not exist yet. The Git source is
/// not resolved, the workload cluster is not queried, and competing clusters are not considered.
///
/// # Errors
/// Fails if the Kubernetes API rejects a request or does not respond.
pub async fn without_secrets(
    client: &Client,
    cluster: KubernetesCluster,
) -> Result<Observed, ObserveError> {
    let namespace = cluster.namespace().unwrap_or_default();
    let (machines, configurations) = tokio::try_join!(
        all::<Machine>(client, &namespace, "Machines"),
        all::<NixosConfiguration>(client, &namespace, "NixosConfigurations"),
    )?;
    let (machines, configurations) = (machines.state(), configurations.state());
    let machines = machines.iter().filter_map(|guard| {
        let machine = guard.0.as_ref().ok()?;
        Some((machine.name_any().parse().ok()?, Arc::new(machine.clone())))
    });
    let label = naming::label_value(&cluster.name_any());
    let (own, foreign): (Vec<&NixosConfiguration>, Vec<_>) = (configurations.iter())
        .filter_map(|guard| guard.0.as_ref().ok())
        .partition(|it| it.labels().get(labels::CLUSTER) == Some(&label));
    let foreign = (foreign.iter())
        .filter_map(|it| Some((it.spec.machine_ref.name.parse().ok()?, it.name_any())));
    Ok(Observed {
        is_deleted_indirectly: false,
        future_backups: vec![],
        promotion: None,
        soak_seconds: vec![],
        unlock_problems: BTreeMap::new(),
        surveys: BTreeMap::new(),
        cluster,
        machines: machines.collect(),
        unreadable_machines: BTreeMap::new(),
        other_clusters: vec![],
        deleted_clusters: BTreeSet::new(),
        configurations: (own.iter().copied())
            .map(|it| (it.name_any(), it.clone()))
            .collect(),
        orphans: vec![],
        misowned_secrets: vec![],
        configured_by_others: foreign.collect(),
        source: Source::Unresolved(Problem {
            reason: ClusterReason::SecretNotFound,
            message: "the Secrets were not read".to_owned(),
            needs_change: false,
        }),
        join_token: OwnedSecret::Foreign,
        has_bootstrap_token: own.is_empty() || own.iter().copied().any(uses_bootstrap_token),
        secrets: Secrets::default(),
        kubeconfig: KubeconfigState::Missing(None),
        workload: Workload::NotQueried,
        inspections: BTreeMap::new(),
        just_failed: BTreeSet::new(),
        worker_inspections: BTreeMap::new(),
        examinations: BTreeMap::new(),
        pod_tests: BTreeMap::new(),
        backups: vec![],
        restore: None,
        comparison: nico_cluster_plan::observed::Comparison::Unavailable,
        evaluation: nico_cluster_plan::observed::FlakeEvaluation::Passed,
        operations: vec![],
    })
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
