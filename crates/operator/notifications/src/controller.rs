//! Runs one task for each cluster that has providers.

use std::collections::{BTreeMap, HashMap};
use std::pin::pin;
use std::time::{Duration, Instant};

use futures::StreamExt;
use k8s_openapi::api::core::v1::Secret;
use kube::core::DeserializeGuard;
use kube::runtime::{WatchStreamExt, reflector, watcher};
use kube::{Api, ResourceExt};
use nico_api::KubernetesCluster;
use nico_api::git_sync::managed_by;
use nico_api::names::CommitId;
use nico_clock as clock;
use nico_clusters::report::snapshot::{Known, Scope, Snapshot};
use nico_clusters::report::status::report;
use nico_runtime::backoff::Backoff;
use nico_runtime::causes::chain;
use nico_runtime::context::Context;
use nico_runtime::events::{Event, EventKind};
use nico_runtime::status;
use tokio::task::JoinSet;
use tokio_util::task::AbortOnDropHandle;

use crate::message::{Kind, Message};
use crate::outbox::Outbox;
use crate::request::Sender;
use crate::response::Failure;
use crate::topics::Topics;
use crate::{delivery, store};

/// Slack accepts one message a second.
const TICK: Duration = Duration::from_secs(1);

/// The interval at which the Secrets of the providers are checked.
const CHECK: Duration = Duration::from_mins(1);

/// Runs until the context is shut down. `has_syncs` says whether the API has GitSyncs.
/// Messages link to the NICO server at `url`.
pub async fn run(context: Context, has_syncs: bool, url: Option<&str>) {
    let (clusters, writer) = reflector::store();
    let events = context
        .watch::<DeserializeGuard<KubernetesCluster>>(watcher::Config::default())
        .default_backoff()
        .reflect(writer);
    let (mut events, mut tasks) = (
        events.take_until(context.shutdown.cancelled()).boxed(),
        HashMap::new(),
    );
    while events.next().await.is_some() {
        let mut running = std::mem::take(&mut tasks);
        for cluster in clusters
            .state()
            .iter()
            .flat_map(|it| &it.0)
            .filter(|it| !it.spec.notifications.is_empty())
        {
            let start = || {
                AbortOnDropHandle::new(tokio::spawn(Box::pin(
                    Notifier::new(&context, cluster, url).run(has_syncs),
                )))
            };
            tasks.insert(
                cluster.uid(),
                running.remove(&cluster.uid()).unwrap_or_else(start),
            );
        }
    }
}

struct Notifier {
    context: Context,
    secrets: Api<Secret>,
    cluster: KubernetesCluster,
    link: Option<String>,
    /// The errors in the Secrets of the providers, and the time of their next check.
    secret_errors: BTreeMap<String, String>,
    next_check: Instant,
    outbox: Outbox,
    /// The content of the Secret, once it has been read.
    stored: Option<Outbox>,
    providers: HashMap<String, Attempts>,
    deliveries: JoinSet<(String, Message, Option<Failure>)>,
}

#[derive(Default)]
struct Attempts {
    is_running: bool,
    failures: u32,
    not_before: Option<Instant>,
    /// The messages that the provider has refused, and the time at which they get another try.
    skipped: Vec<Message>,
    skipped_until: Option<Instant>,
}

impl Notifier {
    fn new(context: &Context, cluster: &KubernetesCluster, url: Option<&str>) -> Self {
        Self {
            secrets: Api::namespaced(
                context.client.clone(),
                &cluster.namespace().unwrap_or_default(),
            ),
            context: context.clone(),
            cluster: cluster.clone(),
            link: url.map(|it| {
                format!(
                    "{it}/ui/clusters/{}/{}",
                    cluster.namespace().unwrap_or_default(),
                    cluster.name_any()
                )
            }),
            secret_errors: BTreeMap::new(),
            next_check: clock::instant(),
            outbox: Outbox::default(),
            stored: None,
            providers: HashMap::new(),
            deliveries: JoinSet::new(),
        }
    }

    async fn run(mut self, has_syncs: bool) {
        let unwatched = Snapshot {
            leases: Known::of([]),
            operations: Known::of([]),
            netboot: Known::of([]),
            logs: Known::of([]),
            syncs: if has_syncs {
                Known::default()
            } else {
                Known::of([])
            },
            ..Snapshot::default()
        };
        let scope = Scope {
            namespace: self.cluster.namespace(),
            cluster: Some(self.cluster.name_any()),
        };
        let mut snapshots = pin!(unwatched.complete(&self.context.client, &scope));
        let (mut changed, mut topics, mut next_tick) = (None, None, clock::instant());
        loop {
            let result = tokio::select! {
                Some(snapshot) = snapshots.next() => {
                    changed = Some(snapshot);
                    continue;
                }
                Some(Ok((name, message, failure))) = self.deliveries.join_next() => {
                    self.settle(name, &message, failure).await
                }
                () = clock::sleep_until(next_tick) => {
                    next_tick = clock::instant() + TICK;
                    topics = changed.take().and_then(|it| self.read(&it)).or(topics);
                    let Some(topics) = &topics else { continue };
                    self.advance(topics).await
                }
            };
            if let Err(error) = result {
                tracing::warn!(
                    cluster = self.cluster.name_any(),
                    error = chain(&error),
                    "cannot store notifications"
                );
                next_tick = clock::instant() + TICK * 10;
            }
        }
    }

    fn read(&mut self, snapshot: &Snapshot) -> Option<Topics> {
        let is_whole = snapshot.machines.is_read() && snapshot.configurations.is_read();
        self.cluster = snapshot
            .clusters
            .iter()
            .find(|it| is_whole && it.uid() == self.cluster.uid())?
            .clone();
        let report = report(snapshot, clock::now()).clusters.pop()?;
        let sync = managed_by(&self.cluster.metadata)
            .and_then(|it| snapshot.syncs.get(&report.namespace, it));
        let mut topics = Topics::of(&self.cluster, &report, sync);
        for machine in snapshot.machines.iter() {
            topics.add_remediation(&report.name, machine);
        }
        Some(topics)
    }

    /// A message is stored before it is sent, and removed afterwards, so a restart can repeat it but not lose it.
    async fn advance(&mut self, topics: &Topics) -> kube::Result<()> {
        if self.stored.is_none() {
            let loaded = store::load(&self.secrets, &self.cluster).await;
            if let Err(kube::Error::SerdeError(_)) = loaded {
                let error = format!(
                    "the outbox in the Secret {} is damaged; delete that Secret",
                    store::name(&self.cluster)
                );
                let providers = self.cluster.spec.notifications.iter();
                self.report(
                    providers
                        .map(|it| (it.name.clone(), error.clone()))
                        .collect(),
                )
                .await?;
            }
            self.outbox = loaded?;
            self.stored = Some(self.outbox.clone());
        }
        let has_news = self
            .outbox
            .update(topics, &self.cluster.spec.notifications, clock::now());
        self.save().await?;
        let sender = self.sender();
        for provider in self.cluster.spec.notifications.clone() {
            let attempts = self.providers.entry(provider.name.clone()).or_default();
            // Older messages go first if they can.
            if has_news || attempts.skipped_until <= Some(clock::instant()) {
                attempts.skipped.clear();
            }
            let is_due = |it: &&Message| {
                !attempts.is_running
                    && (it.event == Kind::Test || attempts.not_before <= Some(clock::instant()))
            };
            let Some(message) = self
                .outbox
                .next(&provider.name, &attempts.skipped)
                .filter(is_due)
                .cloned()
            else {
                continue;
            };
            attempts.is_running = true;
            let (secrets, sender) = (self.secrets.clone(), sender.clone());
            self.deliveries.spawn(async move {
                let result = delivery::send(&secrets, &provider, &sender, &message).await;
                (provider.name, message, result.err())
            });
        }
        self.check_secrets().await;
        self.report(
            self.outbox
                .errors
                .clone()
                .into_iter()
                .chain(self.secret_errors.clone())
                .collect(),
        )
        .await
    }

    fn sender(&self) -> Sender {
        let name = format!(
            "{}/{}",
            self.cluster.namespace().unwrap_or_default(),
            self.cluster.name_any()
        );
        let reference = self
            .cluster
            .spec
            .reference
            .as_deref()
            .filter(|it| !it.is_empty() && it.parse::<CommitId>().is_err());
        Sender {
            name: name.trim_start_matches("default/").to_owned(),
            link: self.link.clone(),
            reference: reference.map(|it| {
                it.trim_start_matches("refs/heads/")
                    .trim_start_matches("refs/tags/")
                    .to_owned()
            }),
        }
    }

    async fn check_secrets(&mut self) {
        if self.next_check <= clock::instant() {
            self.next_check = clock::instant() + CHECK;
            self.secret_errors.clear();
            for provider in &self.cluster.spec.notifications {
                let error = delivery::check(&self.secrets, provider).await.err();
                self.secret_errors
                    .extend(error.map(|it| (provider.name.clone(), it)));
            }
        }
    }

    /// Writes the errors of the providers into the cluster's status.
    async fn report(&self, errors: BTreeMap<String, String>) -> kube::Result<()> {
        if self
            .cluster
            .status
            .iter()
            .any(|it| it.failing_providers != errors)
        {
            // Server-side apply turns an emptied map into null, which the CRD refuses.
            let fields = match errors.is_empty() {
                true => serde_json::json!({}),
                false => serde_json::json!({"failingProviders": errors}),
            };
            status::write(&self.context.client, store::MANAGER, &self.cluster, fields).await?;
        }
        Ok(())
    }

    async fn settle(
        &mut self,
        provider: String,
        message: &Message,
        failure: Option<Failure>,
    ) -> kube::Result<()> {
        self.outbox.settle(&provider, message, failure.as_ref());
        let attempts = self.providers.entry(provider.clone()).or_default();
        (attempts.is_running, attempts.not_before) = (false, None);
        if let Some(Failure {
            cause,
            retry_after,
            affects_all,
        }) = failure
        {
            attempts.failures += 1;
            let retry = retry_after.map(|it| {
                clock::instant() + it.max(Backoff::RECONCILE.delay(attempts.failures, 1.0))
            });
            if affects_all {
                attempts.not_before = retry;
            } else if retry.is_some() {
                attempts.skipped.push(message.clone());
                attempts.skipped_until = retry;
            }
            let note = format!("cannot notify {provider}: {cause}");
            let event = Event {
                kind: EventKind::Warning,
                reason: "NotificationFailed",
                action: "Notify",
                note,
            };
            self.context.events.publish(&self.cluster, event).await;
        } else {
            attempts.failures = 0;
            self.secret_errors.remove(&provider);
            // A test shows that a user has repaired the provider.
            if message.event == Kind::Test {
                attempts.skipped.clear();
            }
        }
        self.save().await
    }

    async fn save(&mut self) -> kube::Result<()> {
        if self.stored.as_ref() != Some(&self.outbox) {
            store::save(&self.secrets, &self.cluster, &self.outbox).await?;
            self.stored = Some(self.outbox.clone());
        }
        Ok(())
    }
}
