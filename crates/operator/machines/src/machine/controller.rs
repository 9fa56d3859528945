//! Sets up the Machine controller. A probe is triggered by a new or changed Machine, by a change to
//! one of its Secrets, by a change to another Machine with the same host, or by its schedule.

use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, StreamExt, TryStreamExt, future, stream};
use k8s_openapi::api::core::v1::Secret;
use kube::core::{DeserializeGuard, PartialObjectMeta};
use kube::runtime::controller::{self, Action, Config, ReconcileRequest};
use kube::runtime::reflector::{self, ObjectRef, Store};
use kube::runtime::watcher::{self, Event as WatchEvent};
use kube::runtime::{WatchStreamExt, applier};
use kube::{Resource, ResourceExt};
use nico_api::machine::retain_identifying;
use nico_api::reason::MachineReason;
use nico_api::{Machine, labels};
use nico_clock as clock;
use nico_runtime::backoff::Backoff;
use nico_runtime::category::{Categorized, Category};
use nico_runtime::causes::chain;
use nico_runtime::context::Context;
use nico_runtime::paging::small_pages;
use nico_runtime::shutdown::before_sync;
use nico_runtime::unreadable::Unreadable;
use nico_ssh::{Access, KNOWN_HOSTS_SECRET};
use thiserror::Error;

use super::comparison::Comparison;
use super::duplicates::Host;
use super::execute::{ExecuteError, execute};
use super::host_index::HostIndex;
use super::observe::{Prober, Slot};
use super::plan::{self, Intervals};
use super::probe_error::ProbeError;
use super::probe_tasks::{ProbeTasks, State};
use super::schedule::{self, Due, Schedule};
use super::settings::Settings;
use crate::metrics::Metrics;

/// A watched Machine that may have failed to deserialize, so that an invalid object does not stop
/// the watch.
pub(super) type Guarded = DeserializeGuard<Machine>;

/// The value of the `kind` label in metrics.
const KIND: &str = "Machine";

/// Delay before reconciling again after a write conflict.
const CONFLICT_DELAY: Duration = Duration::from_secs(1);

/// An error that stops the controller.
#[derive(Debug, Error)]
pub enum Error {
    /// The watch stopped without a shutdown request.
    #[error("the Machine controller stopped unexpectedly")]
    Ended,
}

impl Categorized for Error {
    fn category(&self) -> Category {
        match self {
            Self::Ended => Category::Bug,
        }
    }
}

/// An error that prevents the result of a probe from being recorded.
#[derive(Debug, Error)]
enum ReconcileError {
    #[error("cannot probe the machine")]
    Observe(#[from] ProbeError),
    #[error("cannot compare the host with those of other Machines")]
    Compare(#[source] kube::Error),
    #[error("cannot record the result of the probe")]
    Execute(#[from] ExecuteError),
    #[error("cannot report that the Machine is invalid")]
    Report(#[source] kube::Error),
}

impl Categorized for ReconcileError {
    fn category(&self) -> Category {
        match self {
            Self::Observe(error) => error.category(),
            Self::Execute(error) => error.category(),
            Self::Compare(error) | Self::Report(error) => error.category(),
        }
    }
}

struct Controller {
    context: Context,
    access: Access,
    prober: Prober,
    intervals: Intervals,
    schedule: Schedule,
    store: Store<Guarded>,
    hosts: HostIndex,
    probe_tasks: Arc<ProbeTasks<ReconcileError>>,
    metrics: Metrics,
    unreadable: Unreadable,
}

/// Runs the controller until `context` shuts down, which cancels the probes in progress.
pub(crate) async fn run(
    context: Context,
    access: Access,
    settings: Settings,
    metrics: Metrics,
) -> Result<(), Error> {
    let shutdown = context.shutdown.clone();
    let stop = shutdown.child_token();
    let (probe_tasks, completions) = ProbeTasks::new(stop.clone());
    let _stops_probes = stop.drop_guard();
    let (store, writer) = reflector::store::<Guarded>();
    metrics.machines.watch(store.clone());
    let controller = Arc::new(Controller {
        prober: Prober::new(access.clone(), &settings, metrics.machines.clone()),
        access,
        intervals: Intervals {
            discovery: settings.discovery_interval,
            scan: settings.hardware_scan_interval,
        },
        schedule: Schedule::default(),
        store: store.clone(),
        hosts: HostIndex::default(),
        probe_tasks: Arc::new(probe_tasks),
        unreadable: Unreadable::new(labels::MACHINE_CONTROLLER),
        context: context.clone(),
        metrics,
    });

    let machines = context
        .watch(small_pages())
        .default_backoff()
        .modify(strip_large_fields)
        .reflect(writer)
        .map_ok({
            let controller = Arc::clone(&controller);
            move |event| stream::iter(controller.affected_by(&event)).map(Ok::<_, watcher::Error>)
        })
        .try_flatten();
    let secrets = secret_changes(&context, Arc::clone(&controller), store.clone());
    let after_advance = clock::advances().flat_map({
        let store = store.clone();
        move |()| stream::iter(store.state()).map(|machine| ObjectRef::from_obj(&*machine))
    });
    let due = stream::select(completions, after_advance);
    let others = stream::select(due.map(ReconcileRequest::from), secrets);
    let triggers =
        stream::select(machines, others.map(Ok)).take_until(shutdown.clone().cancelled_owned());

    applier(
        |machine, controller| Box::pin(reconcile(machine, controller)),
        |machine, error, controller| error_policy(&machine, error, &controller),
        controller,
        store.clone(),
        Box::pin(triggers),
        // No concurrency limit: a reconcile only starts a probe, and probes have their own limit.
        Config::default(),
    )
    .take_until(before_sync(shutdown.clone(), store))
    .for_each(|outcome| {
        match outcome {
            Err(controller::Error::QueueError(error)) => {
                tracing::warn!(error = chain(&error), "cannot watch Machines; retrying");
            }
            // Either the object was deleted, or the error policy has already logged the failure.
            Err(error) => tracing::debug!(%error, "Machine reconcile failed"),
            Ok(_) => {}
        }
        future::ready(())
    })
    .await;
    if shutdown.is_cancelled() {
        Ok(())
    } else {
        Err(Error::Ended)
    }
}

async fn reconcile(
    guarded: Arc<Guarded>,
    controller: Arc<Controller>,
) -> Result<Action, ReconcileError> {
    let machine = match &guarded.0 {
        Ok(machine) => machine,
        Err(invalid) => return controller.report_unreadable(&guarded, &invalid.error).await,
    };
    // Until network boot has found the installer and pinned its key, the address is only that of the firmware.
    let is_unconfirmed = machine.is_booting() && machine.spec.ssh_host_keys.is_empty();
    if machine.metadata.deletion_timestamp.is_some() || is_unconfirmed {
        return Ok(Action::await_change());
    }
    match controller.probe_tasks.state(&guarded) {
        State::Idle => {}
        State::Running => return Ok(Action::await_change()),
        State::Failed(error) => return Err(error),
    }
    let changed = match controller.schedule.due(machine) {
        Due::In(wait) => return Ok(Action::requeue(wait)),
        Due::Changed => true,
        Due::Periodic => false,
    };
    let probe = Arc::clone(&controller).probe_when_ready(Arc::clone(&guarded), changed);
    controller.probe_tasks.start(&guarded, probe);
    Ok(Action::await_change())
}

fn error_policy(guarded: &Guarded, error: &ReconcileError, controller: &Controller) -> Action {
    let namespace = guarded.namespace().unwrap_or_default();
    let category = error.category();
    controller
        .metrics
        .reconcile
        .failed(KIND, &namespace, category);
    let name = guarded.name_any();
    tracing::warn!(
        namespace,
        name,
        error = chain(error),
        "cannot record the result of a probe"
    );
    let failures = guarded
        .0
        .as_ref()
        .map_or(1, |machine| controller.schedule.failed(machine));
    match category {
        Category::Conflict => Action::requeue(CONFLICT_DELAY),
        _ => Action::requeue(Backoff::RECONCILE.delay(failures, rand::random())),
    }
}

impl Controller {
    /// Waits for a probe slot and then probes. The probe's future is allocated only after the wait,
    /// because thousands of machines may be waiting.
    async fn probe_when_ready(
        self: Arc<Self>,
        guarded: Arc<Guarded>,
        changed: bool,
    ) -> Result<(), ReconcileError> {
        let started = tokio::time::Instant::now();
        let slot = self.prober.slot().await;
        let outcome = match &guarded.0 {
            Ok(machine) => Box::pin(self.probe(machine, changed, slot)).await,
            Err(_) => Ok(()),
        };
        self.metrics.reconcile.observe(KIND, started.elapsed());
        outcome
    }

    async fn probe(
        &self,
        machine: &Machine,
        changed: bool,
        slot: Slot,
    ) -> Result<(), ReconcileError> {
        let options = plan::options(machine, changed, clock::now(), self.intervals);
        let mut observed = self.prober.observe(machine, options, slot).await?;
        if let Ok(contact) = &mut observed.contact {
            let comparison = Comparison {
                client: &self.context.client,
                store: &self.store,
                index: &self.hosts,
                prober: &self.prober,
            };
            let duplicate = Box::pin(comparison.duplicate(machine, contact)).await;
            contact.duplicate = duplicate.map_err(ReconcileError::Compare)?;
        }
        if let Err(failure) = &observed.contact {
            let namespace = machine.namespace().unwrap_or_default();
            let reconcile = &self.metrics.reconcile;
            match failure.reason {
                MachineReason::InvalidSpec => reconcile.invalid(KIND, &namespace),
                _ => reconcile.error(KIND, &namespace, failure.category),
            }
        }
        let now = clock::now();
        let plan = plan::plan(
            machine,
            &observed,
            self.schedule.last_success(machine),
            now,
            self.intervals,
        );
        execute(&self.context, &self.access, machine, plan).await?;
        let next = schedule::until_next(now, self.intervals.discovery, schedule::phase(machine));
        self.schedule
            .probed(machine, observed.contact.is_ok().then_some(now), next);
        Ok(())
    }

    async fn report_unreadable(
        &self,
        guarded: &Guarded,
        error: &str,
    ) -> Result<Action, ReconcileError> {
        let reported = self.unreadable.report(&self.context, guarded, error).await;
        if reported.map_err(ReconcileError::Report)?.is_some() {
            let namespace = guarded.namespace().unwrap_or_default();
            self.metrics.reconcile.invalid(KIND, &namespace);
        }
        Ok(Action::await_change())
    }

    /// Returns the Machine of a watch event, and the Machines that may become or stop being its
    /// duplicates. The probes of the latter are made due immediately.
    fn affected_by(&self, event: &WatchEvent<Guarded>) -> Vec<ReconcileRequest<Guarded>> {
        let (guarded, others) = match event {
            WatchEvent::Init | WatchEvent::InitDone => return Vec::new(),
            WatchEvent::Apply(guarded) | WatchEvent::InitApply(guarded) => {
                let host = guarded.0.as_ref().ok().map(Host::of);
                (guarded, host.map(|host| self.hosts.update(host)))
            }
            WatchEvent::Delete(guarded) => {
                self.forget(guarded);
                (guarded, guarded.uid().map(|uid| self.hosts.remove(&uid)))
            }
        };
        let others = others.into_iter().flatten().filter_map(|other| {
            let reference = ObjectRef::new(&other.name).within(&other.namespace);
            let cached = self.store.get(&reference)?;
            self.schedule.expire(cached.0.as_ref().ok()?);
            Some(reference)
        });
        let all = others.chain([ObjectRef::from_obj(guarded)]);
        all.map(ReconcileRequest::from).collect()
    }

    /// Drops the cached state of a deleted Machine. If it was the last Machine in its namespace,
    /// also drops the metrics of that namespace.
    fn forget(&self, guarded: &Guarded) {
        self.unreadable.forget(&guarded.uid().unwrap_or_default());
        self.probe_tasks.forget(guarded);
        if let Ok(machine) = &guarded.0 {
            self.schedule.forget(machine);
        }
        let namespace = guarded.namespace();
        if !self
            .store
            .state()
            .iter()
            .any(|other| other.namespace() == namespace)
        {
            let namespace = namespace.unwrap_or_default();
            self.metrics.machines.forget(&namespace);
            self.metrics.reconcile.forget(KIND, &namespace);
        }
    }

    /// Returns the Machines that refer to a changed Secret, and makes their probes due immediately.
    fn machines_of(
        &self,
        secret: &PartialObjectMeta<Secret>,
        store: &Store<Guarded>,
    ) -> Vec<ReconcileRequest<Guarded>> {
        let referring = |guarded: &Arc<Guarded>| {
            let machine = guarded.0.as_ref().ok()?;
            refers_to(
                machine,
                &secret.namespace().unwrap_or_default(),
                &secret.name_any(),
            )
            .then(|| {
                self.schedule.expire(machine);
                ReconcileRequest::from(ObjectRef::from_obj(guarded.as_ref()))
            })
        };
        store.state().iter().filter_map(referring).collect()
    }
}

/// Returns a stream of the Machines whose Secrets change. The Secret with the pinned host keys is
/// ignored, because probes write it.
///
/// Only metadata is watched, and each probe reads the contents that it needs. Changes that are
/// missed while the watch is down are picked up by the next periodic probe.
fn secret_changes(
    context: &Context,
    controller: Arc<Controller>,
    store: Store<Guarded>,
) -> impl Stream<Item = ReconcileRequest<Guarded>> + use<> {
    context.watch::<PartialObjectMeta<Secret>>(watcher::Config::default())
        .default_backoff()
        .flat_map(move |event| match event {
            Ok(WatchEvent::Apply(secret) | WatchEvent::Delete(secret))
                if secret.name_any() != KNOWN_HOSTS_SECRET =>
            {
                stream::iter(controller.machines_of(&secret, &store))
            }
            Ok(_) => stream::iter(Vec::new()),
            Err(error) => {
                tracing::warn!(%error, "cannot watch Secrets; changed credentials take effect at the next periodic probe");
                stream::iter(Vec::new())
            }
        })
}

fn refers_to(machine: &Machine, namespace: &str, secret: &str) -> bool {
    let own = machine.namespace().unwrap_or_default();
    let spec = &machine.spec;
    let jumps = spec.proxy_jump.iter();
    let keys = jumps.clone().map(|jump| &jump.ssh_key_secret_ref);
    let keys = keys.chain([&spec.ssh_key_secret_ref]).flatten();
    let keys = keys.map(|key| (&key.namespace, &key.name));
    let passwords = jumps.map(|jump| &jump.ssh_password_secret_ref);
    let passwords = passwords.chain([&spec.ssh_password_secret_ref]).flatten();
    let passwords = passwords.map(|password| (&password.namespace, &password.name));
    keys.chain(passwords).any(|(of, name)| {
        name == secret && of.as_deref().filter(|of| !of.is_empty()).unwrap_or(&own) == namespace
    })
}

/// Strips large fields that the controller does not need, to keep the cache small. Of the facts,
/// only those that identify the host and its system are kept. The `nixos-facter` report is replaced by an empty object, which
/// shows that a report exists.
fn strip_large_fields(guarded: &mut Guarded) {
    guarded.meta_mut().managed_fields = None;
    let Some(status) = guarded
        .0
        .as_mut()
        .ok()
        .and_then(|machine| machine.status.as_mut())
    else {
        return;
    };
    if let Some(facts) = &mut status.hardware_facts {
        retain_identifying(facts);
    }
    if let Some(report) = &mut status.nix_facter_result {
        *report = serde_json::Map::new();
    }
}
