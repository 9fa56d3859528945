//! Sets up the controller: its watches, triggers and error policy.

use std::collections::HashMap;
use std::future::ready;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use std::{fs, io};

use futures::{Stream, StreamExt, TryStreamExt};
use kube::core::PartialObjectMeta;
use kube::runtime::controller::{Action, Controller};
use kube::runtime::reflector::store;
use kube::runtime::watcher::{Config, Event};
use kube::runtime::{WatchStreamExt, reflector, watcher};
use kube::{Api, ResourceExt};
use nico_api::{GitSync, labels};
use nico_clock as clock;
use nico_runtime::causes::chain;
use nico_runtime::context::Context;
use nico_runtime::{finalizers, status};

use crate::changes::Changes;
use crate::metrics::Metrics;
use crate::observe::{Head, Observer};
use crate::repository::Snapshots;
use crate::{execute, plan};

const RETRY: Duration = Duration::from_secs(2);

/// The time after which all objects are compared in any case. Old drift leaves the status then.
const MAX_SETTLED: Duration = Duration::from_hours(1);

type Watched = PartialObjectMeta<GitSync>;

/// Settings of the GitSync controller.
#[derive(Clone, Debug)]
pub struct Settings {
    /// A directory for temporary repositories. The controller empties it when it starts.
    pub directory: PathBuf,
    /// Whether `file://` URLs are allowed.
    pub allow_file_urls: bool,
    /// The repository of clusters that have no `gitRepo`.
    pub default_git_repo: Option<String>,
}

struct State {
    context: Context,
    observer: Observer,
    metrics: Metrics,
    changes: Changes,
    /// By the UID of the GitSync.
    settled: Mutex<HashMap<Option<String>, Settled>>,
}

/// A sync that had nothing to do. The next one has not either, unless one of these inputs changes.
struct Settled {
    /// The `resourceVersion` of the GitSync, and the count of [`Changes`].
    versions: (Option<String>, u64),
    head: Head,
    since: Instant,
    interval: Duration,
}

/// Runs the GitSync controller until the context is shut down.
pub async fn run(context: Context, settings: Settings, metrics: Metrics) {
    if let Err(error) = fs::remove_dir_all(&settings.directory)
        && error.kind() != io::ErrorKind::NotFound
    {
        tracing::warn!(
            error = chain(&error),
            "cannot empty {}",
            settings.directory.display()
        );
    }
    let client = context.client.clone();
    let (syncs, writer) = store();
    let events = watcher(Api::<Watched>::all(client.clone()), Config::default()).default_backoff();
    let state = Arc::new(State {
        observer: Observer {
            client: client.clone(),
            snapshots: Snapshots::new(settings.directory.clone()),
            settings,
        },
        context: context.clone(),
        metrics,
        changes: Changes::default(),
        settled: Mutex::default(),
    });
    Controller::for_stream(requests(reflector(writer, events)), syncs)
        .reconcile_on(state.changes.follow(&client))
        .reconcile_all_on(clock::advances())
        .run(reconcile, error_policy, state)
        // An interrupted sync is completed after the next start, so a slow fetch need not delay the shutdown.
        .take_until(context.shutdown.clone().cancelled_owned())
        .for_each(|_| ready(()))
        .await;
}

/// Filters out the changes to a GitSync that affect only its status or finalizers.
fn requests(
    events: impl Stream<Item = Result<Event<Watched>, watcher::Error>>,
) -> impl Stream<Item = Result<Watched, watcher::Error>> {
    let mut known = HashMap::new();
    events.try_filter_map(move |event| {
        ready(Ok(match event {
            Event::Apply(sync) | Event::InitApply(sync) => {
                let request = (
                    sync.metadata.generation,
                    sync.metadata.deletion_timestamp.is_some(),
                    sync.annotations().clone(),
                );
                (known.insert(sync.uid(), request.clone()) != Some(request)).then_some(sync)
            }
            Event::Delete(sync) => known.remove(&sync.uid()).and(None),
            Event::Init | Event::InitDone => None,
        }))
    })
}

async fn reconcile(watched: Arc<Watched>, state: Arc<State>) -> Result<Action, kube::Error> {
    let work = Box::pin(state.reconcile(&watched));
    // A plan must not outlive the leadership under which it was made, so it is dropped instead of paused.
    let result = state.context.fence.while_open(work).await;
    result.unwrap_or(Ok(Action::requeue(Duration::ZERO)))
}

impl State {
    fn settled(&self) -> MutexGuard<'_, HashMap<Option<String>, Settled>> {
        self.settled.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn settle(&self, sync: &GitSync, settled: Settled) -> Action {
        let action = poll_after(settled.interval);
        self.settled().insert(sync.uid(), settled);
        action
    }

    async fn reconcile(&self, watched: &Watched) -> Result<Action, kube::Error> {
        let client = &self.context.client;
        let api: Api<GitSync> =
            Api::namespaced(client.clone(), &watched.namespace().unwrap_or_default());
        let Some(sync) = api.get_opt(&watched.name_any()).await? else {
            return Ok(Action::await_change());
        };
        let (settled, versions) = (
            self.settled().remove(&sync.uid()),
            (sync.resource_version(), self.changes.count()),
        );
        if let Some(settled) =
            settled.filter(|it| it.versions == versions && clock::since(it.since) < MAX_SETTLED)
            && settled.head.is_current().await
        {
            return Ok(self.settle(&sync, settled));
        }
        let is_deleted = sync.metadata.deletion_timestamp.is_some();
        if is_deleted {
            execute::release_all(client, &sync).await?;
            self.observer
                .snapshots
                .forget(&sync.uid().unwrap_or_default());
            self.metrics.forget(&sync);
        }
        finalizers::set(
            &api,
            labels::SYNC_CONTROLLER,
            &sync.metadata,
            labels::SYNC_FINALIZER,
            !is_deleted,
        )
        .await?;
        if is_deleted {
            return Ok(Action::await_change());
        }
        if sync.spec.suspend {
            self.metrics.record(&sync, 0);
            return Ok(Action::await_change());
        }
        // A failure shows up in the status when a commit is fetched.
        let _ = fs::create_dir_all(&self.observer.settings.directory);
        let observed = self.observer.observe(sync).await;
        // The commit may have been pushed after the sync was suspended or its signing keys were changed.
        let current = api.get_metadata(&watched.name_any()).await?;
        if current.metadata.generation != observed.sync.metadata.generation {
            return Ok(Action::requeue(Duration::ZERO));
        }
        let plan = plan::plan(&observed, clock::now());
        if plan.is_settled
            && let Some(head) = self.observer.head(&observed)
        {
            self.metrics.record(&observed.sync, 0);
            return Ok(self.settle(
                &observed.sync,
                Settled {
                    versions,
                    head,
                    since: clock::instant(),
                    interval: plan.requeue,
                },
            ));
        }
        let mut sync = observed.sync;
        match execute::execute(&self.context, &mut sync, plan.actions).await {
            Ok(()) => {
                self.metrics.record(&sync, plan.corrections);
                Ok(poll_after(plan.requeue))
            }
            Err(failure) => {
                tracing::warn!(
                    sync = sync.name_any(),
                    error = failure.message,
                    "sync failed, retrying"
                );
                let failed = plan::interrupted(&sync, &failure, clock::now());
                self.metrics.record(
                    &status::apply(client, labels::SYNC_CONTROLLER, &sync, failed).await?,
                    0,
                );
                Ok(Action::requeue(RETRY))
            }
        }
    }
}

fn poll_after(interval: Duration) -> Action {
    Action::requeue(interval.mul_f64(0.9 + 0.1 * rand::random::<f64>()))
}

#[allow(
    clippy::needless_pass_by_value,
    reason = "kube::runtime requires this signature"
)]
fn error_policy(sync: Arc<Watched>, error: &kube::Error, _: Arc<State>) -> Action {
    if matches!(error, kube::Error::Api(status) if status.is_conflict()) {
        return Action::requeue(RETRY / 20);
    }
    tracing::warn!(
        sync = sync.name_any(),
        error = chain(error),
        "sync failed, retrying"
    );
    Action::requeue(RETRY)
}
