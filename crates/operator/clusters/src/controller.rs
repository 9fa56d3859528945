//! Sets up the controller: its watches and triggers.

mod errors;

use std::collections::HashMap;
use std::fmt::Debug;
use std::sync::{Arc, Mutex, PoisonError};

use futures::StreamExt;
use futures::stream::BoxStream;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use kube::core::{DeserializeGuard, PartialObjectMeta};
use kube::runtime::controller::{Action, Config as ControllerConfig};
use kube::runtime::reflector::{ObjectRef, store};
use kube::runtime::watcher::Config;
use kube::runtime::{WatchStreamExt, reflector, watcher};
use nico_api::{EtcdBackup, EtcdRestore, KubernetesCluster, MachineOperation, labels};
use nico_clock as clock;
use nico_runtime::causes::chain;
use nico_runtime::context::Context;
use nico_runtime::namespaces::Namespaced;
use nico_runtime::paging::small_pages;
use nico_runtime::shutdown::before_sync;
use nico_runtime::unreadable::Unreadable;
use nico_ssh::Access;
use tokio::sync::OnceCell;

use crate::evaluations::{Comparer, Evaluations, Evaluator};
use crate::examinations::Examinations;
use crate::inspections::Inspections;
use crate::kubeconfig::{Hosts, SshHosts};
use crate::metrics::Metrics;
use crate::observe::{LastReads, Observer};
use crate::reconcile::{Error, Reconciler};
use crate::settings::Settings;
use crate::source::Sources;
use crate::triggers::{self, GuardedCluster, GuardedConfiguration, GuardedMachine};
use crate::workload::Workloads;

/// The error returned when the cluster controller stops unexpectedly.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RunError {
    /// The watches stopped although no shutdown was requested.
    #[error("the cluster controller stopped unexpectedly")]
    Ended,
}

/// Runs the cluster controller until the context is shut down. A cluster is offered for adoption once `evaluator` has
/// evaluated its flake, and a commit starts a rollout only if `comparer` finds that it changes a system.
///
/// # Errors
/// Returns [`RunError`] if the controller stops unexpectedly. An error in one cluster is reported
/// on that cluster instead.
pub async fn run(
    context: Context,
    settings: Settings,
    metrics: Metrics,
    evaluator: Evaluator,
    comparer: Comparer,
) -> Result<(), RunError> {
    let hosts = ssh_hosts(&context, &settings);
    control(
        context,
        settings,
        metrics,
        hosts,
        Evaluations::new(Some(evaluator), Some(comparer)),
    )
    .await
}

/// Like [`run`] for tests: `hosts` takes the place of SSH, and nothing is evaluated.
///
/// # Errors
/// See [`run`].
pub async fn run_with(
    context: Context,
    settings: Settings,
    metrics: Metrics,
    hosts: Arc<dyn Hosts>,
) -> Result<(), RunError> {
    control(context, settings, metrics, hosts, Evaluations::default()).await
}

fn ssh_hosts(context: &Context, settings: &Settings) -> Arc<dyn Hosts> {
    Arc::new(SshHosts::new(Access::new(
        context.client.clone(),
        &context.namespace,
        settings.allow_cross_namespace_secrets,
    )))
}

async fn control(
    context: Context,
    settings: Settings,
    metrics: Metrics,
    hosts: Arc<dyn Hosts>,
    evaluations: Evaluations,
) -> Result<(), RunError> {
    let client = context.client.clone();
    let (machines, machines_writer) = store();
    let machine_events = context
        .watch::<GuardedMachine>(small_pages())
        .default_backoff()
        .modify(triggers::strip_machine);
    let machine_changes = triggers::relevant_changes(reflector(machines_writer, machine_events));
    let (configurations, configurations_writer) = store();
    let configuration_events = context
        .watch::<GuardedConfiguration>(Config::default())
        .default_backoff()
        .modify(triggers::strip_configuration);
    let configuration_changes =
        reflector(configurations_writer, configuration_events).touched_objects();
    let secret_changes = context
        .watch::<PartialObjectMeta<Secret>>(Config::default().labels(labels::CLUSTER))
        .default_backoff()
        .touched_objects();
    let operation_changes = changes_of::<MachineOperation>(&context);
    let backup_changes = changes_of::<EtcdBackup>(&context);
    let restore_changes = changes_of::<EtcdRestore>(&context);

    let controller = context.controller::<GuardedCluster>(Config::default());
    let clusters = controller.store();
    metrics.read_from(clusters.clone());
    let state = Arc::new(State {
        failures: Mutex::default(),
        unreadable: Unreadable::new(labels::CLUSTER_CONTROLLER),
        machines_synced: OnceCell::new(),
        reconciler: Reconciler {
            observer: Observer {
                sources: Sources::new(client.clone(), &settings),
                client,
                machines: machines.clone(),
                configurations,
                clusters: clusters.clone(),
                hosts: Some(hosts),
                is_limited: context.namespaces.is_limited(),
                inspections: Inspections::default(),
                last_reads: LastReads::default(),
                examinations: Examinations::default(),
                evaluations,
                workloads: Workloads::default(),
                kubeconfig_interval: settings.kubeconfig_interval,
            },
            intervals: settings.intervals,
            metrics,
            context: context.clone(),
        },
    });
    let known_clusters = clusters.clone();
    let followers = clusters.clone();
    let clusters_with_operations = clusters.clone();
    let stopped_before_sync = before_sync(context.shutdown.clone(), clusters.clone());
    let concurrency = ControllerConfig::default().concurrency(settings.concurrency.max(1));
    controller
        .with_config(concurrency)
        .watches_stream(machine_changes, move |machine| {
            triggers::affected_clusters(&clusters, &machine)
        })
        .owns_stream(configuration_changes)
        .watches_stream(secret_changes, move |secret| {
            triggers::cluster_of_secret(&known_clusters, &secret)
        })
        .watches_stream(operation_changes, move |operation| {
            triggers::clusters_of_operation(&clusters_with_operations, &operation)
        })
        .watches_stream(backup_changes, |backup| {
            triggers::cluster_named(backup, |it| &it.spec.cluster_ref)
        })
        .watches_stream(restore_changes, |restore| {
            triggers::cluster_named(restore, |it| &it.spec.cluster_ref)
        })
        .watches_stream(changes_of::<KubernetesCluster>(&context), move |cluster| {
            triggers::followers(&followers, &cluster)
        })
        .reconcile_all_on(clock::advances())
        .graceful_shutdown_on(context.shutdown.clone().cancelled_owned())
        .run(reconcile, errors::error_policy, state)
        .take_until(stopped_before_sync)
        .take_until(before_sync(context.shutdown.clone(), machines))
        .for_each(|result| async move {
            if let Err(error) = result {
                tracing::debug!(error = chain(&error), "cluster controller");
            }
        })
        .await;
    if context.shutdown.is_cancelled() {
        Ok(())
    } else {
        Err(RunError::Ended)
    }
}

/// Watches a kind whose CRD may be missing. Its watch then fails continuously, and each error would delay all other
/// triggers, so errors are dropped.
fn changes_of<K: Namespaced>(
    context: &Context,
) -> BoxStream<'static, Result<DeserializeGuard<K>, watcher::Error>> {
    let events = context.watch(Config::default()).default_backoff();
    let changes = events.touched_objects();
    changes
        .filter(|change| std::future::ready(change.is_ok()))
        .boxed()
}

/// State that is shared between reconciles.
struct State {
    reconciler: Reconciler,
    /// Number of consecutive failed reconciles of each cluster.
    failures: Mutex<HashMap<ObjectRef<GuardedCluster>, u32>>,
    unreadable: Unreadable,
    /// Set once the Machine cache has synced.
    machines_synced: OnceCell<()>,
}

impl State {
    /// Waits until the Machine cache has synced. Before that, existing Machines would appear to be
    /// deleted.
    ///
    /// Only one reconcile waits on the cache itself, and the others wait for that reconcile.
    /// All reconciles run in one task, and `Store::wait_until_ready` wakes only the last of several
    /// waiters in a task.
    async fn wait_for_machine_cache(&self) -> Result<(), Error> {
        let ready = async || self.reconciler.observer.machines.wait_until_ready().await;
        self.machines_synced
            .get_or_try_init(ready)
            .await
            .map(drop)
            .map_err(|_| Error::Stopping)
    }

    fn failed(&self, cluster: ObjectRef<GuardedCluster>) -> u32 {
        let mut failures = self.failures.lock().unwrap_or_else(PoisonError::into_inner);
        let count = failures.entry(cluster).or_default();
        *count = count.saturating_add(1);
        *count
    }

    fn succeeded(&self, cluster: &ObjectRef<GuardedCluster>) {
        self.failures
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .remove(cluster);
    }
}

async fn reconcile(cluster: Arc<GuardedCluster>, state: Arc<State>) -> Result<Action, Error> {
    let uid = cluster.uid().unwrap_or_default();
    if let Err(invalid) = &cluster.0 {
        let context = &state.reconciler.context;
        let reported = state
            .unreadable
            .report(context, cluster.as_ref(), &invalid.error)
            .await;
        if reported.map_err(Error::Status)?.is_some() {
            let namespace = cluster.namespace().unwrap_or_default();
            state.reconciler.metrics.invalid(&namespace);
        }
        return Ok(Action::await_change());
    }
    state.unreadable.forget(&uid);
    state.wait_for_machine_cache().await?;
    let namespace = cluster.namespace().unwrap_or_default();
    let name = cluster.name_any();
    let work = Box::pin(state.reconciler.reconcile(&namespace, &name));
    // A plan must not outlive the leadership under which it was made, so it is dropped instead of paused.
    let Some(result) = state.reconciler.context.fence.while_open(work).await else {
        return Ok(Action::requeue(std::time::Duration::ZERO));
    };
    let requeue_after = result?;
    state.succeeded(&ObjectRef::from_obj(cluster.as_ref()));
    Ok(match requeue_after {
        Some(wait) => Action::requeue(wait.mul_f64(0.9 + 0.2 * rand::random::<f64>())),
        None => Action::await_change(),
    })
}
