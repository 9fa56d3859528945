//! Sets up the NixosConfiguration controller. A reconcile is triggered by a change to a
//! configuration, Machine or Secret, by the reconcile interval, or by a retry.

mod cleanup;

use std::collections::HashMap;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use futures::StreamExt;
use k8s_openapi::api::core::v1::Secret;
use kube::core::PartialObjectMeta;
use kube::runtime::WatchStreamExt;
use kube::runtime::controller::Action;
use kube::runtime::reflector::{ObjectRef, Store};
use kube::runtime::watcher;
use kube::{Resource, ResourceExt};
use nico_api::machine::TrialState;
use nico_api::{Machine, NixosConfiguration, labels};
use nico_clock as clock;
use nico_runtime::backoff::Backoff;
use nico_runtime::category::{Categorized, Category};
use nico_runtime::causes::chain;
use nico_runtime::context::Context;
use nico_runtime::paging::small_pages;
use nico_runtime::shutdown::before_sync;
use nico_runtime::unreadable::Unreadable;
use nico_ssh::Access;
use sha2::{Digest, Sha256};
use tokio_util::task::AbortOnDropHandle;

use super::Guarded;
use super::apply::ApplyError;
use super::evaluator::Evaluator;
use super::execute::{ExecuteError, execute};
use super::observe::Observer;
use super::plan::{RequeuePolicy, plan};
use super::settings::Settings;
use super::workspace::Workspaces;
use crate::git::{MirrorError, Mirrors};
use crate::host_lock::HostLocks;
use crate::metrics::ReconcileMetrics;
use crate::metrics::configurations::ConfigurationMetrics;
use crate::nix::Nix;

/// The value of the `kind` label in metrics.
const KIND: &str = "NixosConfiguration";

/// Maximum interval between checks of a full disk.
const SPACE_INTERVAL: Duration = Duration::from_secs(30);

/// Maximum interval between reconciles of a deleted object.
const DELETION_INTERVAL: Duration = Duration::from_secs(5);

/// Delay before reconciling again after a write conflict.
const CONFLICT_BACKOFF: Backoff = Backoff {
    base: Duration::from_millis(200),
    max: Duration::from_millis(200),
};

/// An error that prevents the controller from starting or stops it.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The directory for mirrors cannot be used.
    #[error("cannot use NIO_BASE_CONFIG_PATH: {0}")]
    Mirrors(#[from] MirrorError),
    /// A working directory, such as the one for build workspaces, cannot be written.
    #[error("cannot use NIO_BASE_CONFIG_PATH: cannot write {path}: {source}")]
    Storage {
        /// The directory.
        path: String,
        /// The I/O error.
        source: std::io::Error,
    },
    /// The watch stopped without a shutdown request.
    #[error("the NixosConfiguration controller stopped unexpectedly")]
    Ended,
}

impl Categorized for Error {
    fn category(&self) -> Category {
        match self {
            Self::Mirrors(_) | Self::Storage { .. } => Category::InvalidInput,
            Self::Ended => Category::Bug,
        }
    }
}

/// State shared by all reconciles.
pub(super) struct Reconciler {
    pub(super) context: Context,
    pub(super) access: Access,
    pub(super) locks: HostLocks,
    pub(super) observer: Observer,
    pub(super) nix: Nix,
    pub(super) workspaces: Workspaces,
    pub(super) settings: Settings,
    pub(super) metrics: ConfigurationMetrics,
    reconciles: ReconcileMetrics,
    unreadable: Unreadable,
    /// The configurations in the watch cache.
    pub(super) store: Store<Guarded>,
}

impl Reconciler {
    /// Drops the cached state and metrics of a deleted object.
    fn forget(&self, object: &Guarded) {
        let uid = object.uid().unwrap_or_default();
        self.observer.forget(&uid);
        self.unreadable.forget(&uid);
        let namespace = object.namespace().unwrap_or_default();
        if let Ok(configuration) = &object.0 {
            let machine = &configuration.spec.machine_ref.name;
            self.metrics.forget(&namespace, machine);
        }
        let in_namespace = |other: &Arc<Guarded>| {
            other.namespace() == object.namespace() && other.uid() != object.uid()
        };
        if !self.store.state().iter().any(in_namespace) {
            self.metrics.forget_namespace(&namespace);
            self.reconciles.forget(KIND, &namespace);
        }
    }
}

/// An error that aborts a reconcile.
#[derive(Debug, thiserror::Error)]
enum ReconcileError {
    #[error("cannot read the NixosConfiguration and its related objects")]
    Observe(#[source] kube::Error),
    #[error("cannot report that the NixosConfiguration is invalid")]
    Report(#[source] kube::Error),
    #[error(transparent)]
    Execute(#[from] ExecuteError),
}

impl Categorized for ReconcileError {
    fn category(&self) -> Category {
        match self {
            Self::Observe(error) | Self::Report(error) => error.category(),
            Self::Execute(error) => error.category(),
        }
    }
}

/// Runs the controller until `context` shuts down. At shutdown, attempts that are already changing
/// a host run to completion. All others are left for the next process to resume.
///
/// # Errors
/// Returns [`Error`] if the controller cannot start or stops unexpectedly.
pub(crate) async fn run(
    context: Context,
    access: Access,
    locks: HostLocks,
    settings: Settings,
    metrics: ConfigurationMetrics,
    reconciles: ReconcileMetrics,
    evaluator: Evaluator,
) -> Result<(), Error> {
    let (attempts, home) = (settings.attempts(), settings.home());
    let workspaces = Workspaces::open(attempts.clone()).map_err(storage(&attempts))?;
    std::fs::create_dir_all(&home).map_err(storage(&home))?;
    let mirrors = Mirrors::open(settings.git(), metrics.clone())?;
    let client = context.client.clone();
    let controller = context.controller::<Guarded>(watcher::Config::default());
    let store = controller.store();
    metrics.watch(store.clone());
    let reconciler = Arc::new(Reconciler {
        nix: Nix::new(settings.nix(), metrics.clone()),
        observer: Observer::new(client, mirrors, context.namespaces.is_limited()),
        workspaces,
        access,
        locks,
        settings,
        metrics,
        reconciles,
        unreadable: Unreadable::new(labels::CONFIGURATION_CONTROLLER),
        store: store.clone(),
        context: context.clone(),
    });
    let _ = evaluator.0.set(Arc::clone(&reconciler));
    let _cleanup = AbortOnDropHandle::new(tokio::spawn(cleanup::run(Arc::clone(&reconciler))));
    let changes = MachineChanges::default();
    let by_machine = store.clone();
    let by_secret = store.clone();
    controller
        .watches_stream(
            context.watch::<Machine>(small_pages()).touched_objects(),
            move |machine| {
                let changed = changes.update(&machine);
                referring(&by_machine, changed, |it| uses_machine(it, &machine))
            },
        )
        .watches_stream(
            context
                .watch::<PartialObjectMeta<Secret>>(watcher::Config::default())
                .touched_objects(),
            move |secret| referring(&by_secret, true, |it| uses_secret(it, &secret)),
        )
        .reconcile_all_on(clock::advances())
        .graceful_shutdown_on(context.shutdown.clone().cancelled_owned())
        .run(reconcile, error_policy, reconciler)
        .take_until(before_sync(context.shutdown.clone(), store))
        .for_each(|result| async move {
            if let Err(error) = result {
                tracing::debug!(%error, "NixosConfiguration reconcile failed");
            }
        })
        .await;
    if context.shutdown.is_cancelled() {
        Ok(())
    } else {
        Err(Error::Ended)
    }
}

fn storage(path: &Path) -> impl FnOnce(std::io::Error) -> Error {
    let path = path.display().to_string();
    |source| Error::Storage { path, source }
}

async fn reconcile(
    object: Arc<Guarded>,
    reconciler: Arc<Reconciler>,
) -> Result<Action, ReconcileError> {
    let (name, namespace) = (object.name_any(), object.namespace().unwrap_or_default());
    if let Err(invalid) = &object.0 {
        report_unreadable(&reconciler, &object, &invalid.error).await?;
        return Ok(Action::await_change());
    }
    reconciler
        .unreadable
        .forget(&object.uid().unwrap_or_default());
    let started = Instant::now();
    let observed = reconciler.observer.observe(&namespace, &name).await;
    let Some(observed) = observed.map_err(ReconcileError::Observe)? else {
        reconciler.forget(&object);
        return Ok(Action::await_change());
    };
    let policy = RequeuePolicy {
        interval: reconciler.settings.reconcile_interval,
        backoff: reconciler.settings.backoff,
        jitter: jitter(&observed.configuration.uid().unwrap_or_default()),
    };
    if let Some(Err(blocker)) = &observed.desired {
        match (blocker.step, blocker.category) {
            (None, Category::InvalidInput) => reconciler.reconciles.invalid(KIND, &namespace),
            (_, category) => reconciler.reconciles.error(KIND, &namespace, category),
        }
    }
    let plan = plan(&observed, &policy, clock::now());
    tracing::debug!(namespace, name, actions = plan.actions.len(), "planned");
    let executed = execute(&reconciler, &observed.configuration, plan.actions).await;
    reconciler.reconciles.observe(KIND, started.elapsed());
    match executed {
        // Clusters are not watched, and the one that a deletion waits for may disappear.
        Ok(()) if object.meta().deletion_timestamp.is_some() => Ok(Action::requeue(
            plan.requeue.unwrap_or(Duration::MAX).min(DELETION_INTERVAL),
        )),
        Ok(()) => Ok(plan
            .requeue
            .map_or_else(Action::await_change, Action::requeue)),
        // The failure is already in the status, from which the next reconcile computes the backoff.
        Err(ExecuteError::Apply(ApplyError::Failed(failure))) => {
            reconciler
                .reconciles
                .error(KIND, &namespace, failure.category);
            Ok(Action::requeue(Duration::ZERO))
        }
        Err(ExecuteError::Apply(ApplyError::Interrupted(_))) => Ok(Action::requeue(Duration::ZERO)),
        Err(ExecuteError::Apply(ApplyError::AwaitingSpace)) => {
            Ok(Action::requeue(policy.interval.min(SPACE_INTERVAL)))
        }
        Err(error) => Err(error.into()),
    }
}

#[expect(
    clippy::needless_pass_by_value,
    reason = "kube requires this signature"
)]
fn error_policy(
    object: Arc<Guarded>,
    error: &ReconcileError,
    reconciler: Arc<Reconciler>,
) -> Action {
    let namespace = object.namespace().unwrap_or_default();
    let category = error.category();
    reconciler.reconciles.failed(KIND, &namespace, category);
    let name = object.name_any();
    tracing::warn!(
        namespace,
        name,
        error = chain(error),
        category = category.as_str(),
        "reconcile failed; retrying"
    );
    let backoff = match category {
        Category::Conflict => CONFLICT_BACKOFF,
        _ => reconciler.settings.backoff,
    };
    Action::requeue(backoff.delay(1, rand::random()))
}

/// Reports an object that does not match the schema. The object is not reconciled.
async fn report_unreadable(
    reconciler: &Reconciler,
    object: &Guarded,
    error: &str,
) -> Result<(), ReconcileError> {
    let reported = reconciler
        .unreadable
        .report(&reconciler.context, object, error)
        .await;
    if reported.map_err(ReconcileError::Report)?.is_some() {
        let namespace = object.namespace().unwrap_or_default();
        reconciler.reconciles.invalid(KIND, &namespace);
    }
    Ok(())
}

/// Returns the cached configurations that match `uses`, or none if `changed` is false.
fn referring(
    store: &Store<Guarded>,
    changed: bool,
    uses: impl Fn(&NixosConfiguration) -> bool,
) -> Vec<ObjectRef<Guarded>> {
    if !changed {
        return Vec::new();
    }
    store
        .state()
        .iter()
        .filter(|object| object.0.as_ref().is_ok_and(&uses))
        .map(|object| ObjectRef::from_obj(object.as_ref()))
        .collect()
}

fn uses_machine(configuration: &NixosConfiguration, machine: &Machine) -> bool {
    let name = machine.name_any();
    let applied_machine = configuration
        .status
        .as_ref()
        .and_then(|status| status.target_machine.as_ref());
    configuration.namespace() == machine.namespace()
        && (configuration.spec.machine_ref.name == name || applied_machine == Some(&name))
}

fn uses_secret(configuration: &NixosConfiguration, secret: &PartialObjectMeta<Secret>) -> bool {
    let name = secret.name_any();
    let spec = &configuration.spec;
    let credentials = spec.credentials_ref.as_ref().map(|it| &it.name);
    let mut files = spec
        .additional_files
        .iter()
        .filter_map(|file| file.secret_ref.as_ref().map(|it| &it.name));
    configuration.namespace() == secret.namespace()
        && (credentials == Some(&name) || files.any(|file| *file == name))
}

/// Filters Machine watch events. Probes update a Machine's status constantly, and most updates are
/// irrelevant to its configuration.
#[derive(Default)]
struct MachineChanges(Mutex<HashMap<String, MachineView>>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct MachineView {
    generation: Option<i64>,
    is_deleted: bool,
    is_discoverable: bool,
    is_in_maintenance: bool,
    holder: Option<String>,
    has_report: bool,
    is_probed: bool,
    duplicate: Option<String>,
    /// The current and booted systems, which are needed to detect drift.
    systems: [Option<String>; 2],
    nixos_generation: Option<i64>,
    trial: Option<TrialState>,
}

impl MachineChanges {
    /// Returns whether a field that is relevant to configurations has changed.
    fn update(&self, machine: &Machine) -> bool {
        let (status, nixos) = (machine.status.as_ref(), machine.facts().nixos());
        let view = MachineView {
            generation: machine.metadata.generation,
            is_deleted: machine.metadata.deletion_timestamp.is_some(),
            is_discoverable: machine.is_discoverable(),
            is_in_maintenance: machine.is_in_maintenance(),
            holder: status.and_then(|status| status.applied_configuration.clone()),
            has_report: status.is_some_and(|status| status.nix_facter_result.is_some()),
            is_probed: status.is_some_and(|status| status.observed_generation.is_some()),
            duplicate: machine.duplicate().map(str::to_owned),
            systems: [nixos.current_system, nixos.booted_system].map(|it| it.map(str::to_owned)),
            nixos_generation: nixos.generation,
            trial: machine.facts().trial(),
        };
        let uid = machine.uid().unwrap_or_default();
        let mut seen = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        seen.insert(uid, view.clone()) != Some(view)
    }
}

/// Returns a number from 0 to 1 that is stable for the lifetime of an object.
fn jitter(uid: &str) -> f64 {
    let digest = Sha256::digest(uid.as_bytes());
    f64::from(digest[0]) / 255.0
}

#[cfg(test)]
mod tests {
    use super::*;
    use nico_api::MachineStatus;

    #[test]
    fn a_probe_without_relevant_changes_triggers_no_reconcile() {
        let changes = MachineChanges::default();
        let mut machine = Machine::default();
        assert!(changes.update(&machine));
        machine.status = Some(MachineStatus {
            last_seen_time: Some(k8s_openapi::apimachinery::pkg::apis::meta::v1::Time(
                clock::now(),
            )),
            ..MachineStatus::default()
        });
        assert!(!changes.update(&machine));
        machine.status = Some(MachineStatus {
            discoverable: Some(true),
            ..MachineStatus::default()
        });
        assert!(changes.update(&machine));
    }

    #[test]
    fn jitter_is_stable_and_within_its_range() {
        for uid in ["", "a", "b", "7f3c"] {
            assert!((0.0..=1.0).contains(&jitter(uid)));
            assert!((jitter(uid) - jitter(uid)).abs() < f64::EPSILON);
        }
    }
}
