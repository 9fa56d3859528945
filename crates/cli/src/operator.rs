//! `nico operator`: the controllers of machines and clusters in one process.

mod admission;
mod claims;
mod kinds;
mod namespaces;
mod netboot;
mod restored_tokens;
mod settings;
mod tools;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context as _;
use clap::Args;
use kube::{Client, Config, ResourceExt};
use nico_admission::Issuer;
use nico_api::labels::PAUSED_AFTER_RESTORE;
use nico_api::operator::{LEASE, NAMESPACES, VERSION};
use nico_netboot::Netboot;
use nico_runtime::context::Context;
use nico_runtime::events::Events;
use nico_runtime::leader::{Candidate, Fence, Timing};
use nico_runtime::namespaces::Namespaces;
use nico_runtime::other_leaders;
use nico_runtime::server::{self, Readiness};
use nico_runtime::shutdown::{self, SecondSignal};
use prometheus_client::registry::Registry;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use tracing::{info, warn};

use crate::output::Screen;
use crate::{connection, version};
use claims::Claims;
pub(crate) use settings::Arguments;

/// The source of the operator's Events.
const REPORTER: &str = "nico-operator";

/// The options of `nico operator`. `nico server` shares all but the namespaces and those of the webhook.
#[derive(Args)]
pub(crate) struct Standalone {
    /// Manage only these namespaces, separated by commas. The operator then needs no ClusterRole, and reads the webhook's
    /// certificate from its Secret. Defaults to all namespaces that no other operator has claimed.
    #[arg(long, env = "NICO_WATCH_NAMESPACES", value_name = "NAMES", value_delimiter = ',', value_parser = namespaces::name)]
    watch_namespaces: Vec<String>,
    #[command(flatten)]
    operator: Arguments,
    #[command(flatten, next_help_heading = "Admission webhook options")]
    admission: admission::Arguments,
}

/// The metrics of all controllers.
#[derive(Clone)]
pub(crate) struct Metrics {
    machines: nico_machines::Metrics,
    clusters: nico_clusters::Metrics,
    sync: nico_sync::Metrics,
}

/// Registers every metric that the operator has.
pub(crate) fn register_metrics(registry: &mut Registry) -> Metrics {
    let machines = nico_machines::Metrics::register(registry);
    let clusters = nico_clusters::Metrics::register(registry);
    Metrics {
        clusters: clusters.with_validation_errors(machines.validation_errors()),
        machines,
        sync: nico_sync::Metrics::register(registry),
    }
}

pub(crate) async fn run(standalone: Standalone) -> anyhow::Result<()> {
    let arguments = standalone.operator;
    if let Some(settings) = arguments.boot.dnsmasq()? {
        return Ok(Screen::new().write(&settings)?);
    }
    arguments.process.start_log()?;
    let stop = shutdown::on_signal(SecondSignal::EndsAtOnce)?;
    let config = Config::infer().await.context(
        "cannot find a Kubernetes API server; set KUBECONFIG, or run `nico server`, which includes one",
    )?;
    info!(version = version::BUILD, api = %config.cluster_url, "connecting");
    let client = connection::client(config)?;
    let (desired, issuer) = match BTreeSet::from_iter(standalone.watch_namespaces) {
        names if names.is_empty() => (Namespaces::ALL, Issuer::Operator),
        names => (Namespaces::Only(names), Issuer::Installer),
    };
    if let Some(settings) = standalone
        .admission
        .settings(issuer, arguments.namespace(&client))
    {
        let address = nico_admission::serve(client.clone(), settings, stop.clone())
            .await
            .context("cannot serve the admission webhook; choose another --admission-port")?;
        info!(%address, "serving the admission webhook");
    }
    let operator = Operator::start(arguments, client, desired, stop).await?;
    operator.lead(Timing::default()).await
}

/// An operator that serves its metrics and probes.
pub(crate) struct Operator {
    arguments: Arguments,
    context: Context,
    metrics: Metrics,
    netboot: Option<Netboot>,
    /// The state that `/readyz` reports.
    #[cfg(feature = "server")]
    pub(crate) readiness: Readiness,
    /// The problems with the tools that were found at startup.
    #[cfg(feature = "server")]
    pub(crate) warnings: Vec<String>,
    /// The work directory of the Git sync, which runs only in `nico server`.
    pub(crate) sync_directory: Option<PathBuf>,
    /// The URL of the NICO server, to which notifications link.
    pub(crate) url: Option<String>,
}

impl Operator {
    /// Opens the ports, and warns of what is wrong with the tools.
    pub(crate) async fn start(
        arguments: Arguments,
        client: Client,
        desired: Namespaces,
        stop: CancellationToken,
    ) -> anyhow::Result<Self> {
        let namespace = arguments.namespace(&client).to_owned();
        let settings = arguments.machines().configurations;
        let netboot = arguments
            .boot
            .settings(&settings.base_path)
            .map(Netboot::open);
        let netboot = netboot.transpose().context("cannot start network boot")?;
        let mut registry = Registry::default();
        let metrics = register_metrics(&mut registry);
        let (process, readiness) = (&arguments.process, Readiness::default());
        let metrics_address = server::serve_metrics(process.metrics(), registry, stop.clone())
            .await
            .context("cannot serve metrics; choose another --metrics-port")?;
        let probes_address =
            server::serve_probes(process.probes(), readiness.clone(), stop.clone())
                .await
                .context("cannot serve health probes; choose another --health-check-port")?;
        info!(%metrics_address, %probes_address, namespace, "started");
        readiness.set(true);
        #[cfg_attr(not(feature = "server"), expect(unused_variables))]
        let warnings = stop
            .run_until_cancelled(tools::check(&client, &desired, &settings))
            .await;
        let context = Context {
            events: Events::new(client.clone(), REPORTER),
            client,
            shutdown: stop,
            fence: Fence::open(),
            namespaces: desired,
            namespace,
        };
        Ok(Self {
            arguments,
            context,
            metrics,
            netboot,
            #[cfg(feature = "server")]
            readiness,
            #[cfg(feature = "server")]
            warnings: warnings.unwrap_or_default(),
            sync_directory: None,
            url: None,
        })
    }

    /// Runs the controllers whenever this process holds the Lease, until shutdown.
    pub(crate) async fn lead(self, timing: Timing) -> anyhow::Result<()> {
        let Context {
            client,
            namespace,
            shutdown,
            ..
        } = &self.context;
        let identity = self.arguments.process.identity();
        let limit = match &self.context.namespaces {
            Namespaces::Only(names) => Vec::from_iter(names.clone()).join(","),
            Namespaces::AllExcept(_) => String::new(),
        };
        let candidate = Candidate::new(client.clone(), namespace, LEASE, &identity, timing)
            .unless_annotated(PAUSED_AFTER_RESTORE)
            .annotating(VERSION, version::BUILD)
            .annotating(NAMESPACES, &limit)
            .resuming();
        while let Some(leadership) = candidate.clone().lead(shutdown).await {
            let fence = leadership.fence();
            let client = nico_runtime::bursts::queued(&fence.guard(client));
            let term = Context {
                events: Events::new(client.clone(), REPORTER),
                client,
                shutdown: shutdown.child_token(),
                namespace: namespace.clone(),
                fence: fence.clone(),
                namespaces: Namespaces::ALL,
            };
            let _end_of_term = term.shutdown.clone().drop_guard();
            if limit.is_empty() {
                tokio::spawn(other_leaders::watch(term.clone(), LEASE, |lease| {
                    !lease.annotations().contains_key(NAMESPACES)
                }));
            }
            let controllers = Box::pin(self.manage(term));
            let lost = leadership.lost();
            let ended = tokio::select! {
                biased;
                // Another process may be the leader now, so all work must end at once.
                () = lost.cancelled() => None,
                result = controllers => Some(result),
                () = report_pauses(&fence, shutdown) => Some(Ok(())),
            };
            leadership.release().await;
            match ended {
                Some(result) => result?,
                None => warn!(
                    "lost the Lease {LEASE}; the controllers are stopped until this process is re-elected"
                ),
            }
        }
        info!("stopped");
        Ok(())
    }

    /// Runs the controllers until the term ends, and restarts them whenever the operator gains or loses a namespace.
    async fn manage(&self, term: Context) -> anyhow::Result<()> {
        let desired = self.context.namespaces.clone();
        let claims = Claims::new(term.client.clone(), &term.namespace, desired);
        let (sender, mut managed) = watch::channel(None);
        let _claims = AbortOnDropHandle::new(tokio::spawn(claims.follow(sender)));
        let client = namespaces::guard(&term.client, &term.namespace, managed.clone());
        loop {
            let known = async { managed.wait_for(Option::is_some).await.ok()?.clone() };
            let Some(Some(current)) = term.shutdown.run_until_cancelled(known).await else {
                return Ok(());
            };
            let context = Context {
                events: Events::new(client.clone(), REPORTER),
                client: client.clone(),
                shutdown: term.shutdown.child_token(),
                namespace: term.namespace.clone(),
                fence: term.fence.clone(),
                namespaces: current,
            };
            let stop = context.shutdown.clone();
            let stop_on_change = async {
                stop.run_until_cancelled(managed.changed()).await;
                stop.cancel();
                Ok(())
            };
            let controllers = Box::pin(control(
                context,
                &self.arguments,
                self.metrics.clone(),
                self.sync_directory.as_deref(),
                self.url.as_deref(),
                self.netboot.as_ref(),
            ));
            tokio::try_join!(controllers, stop_on_change)?;
        }
    }
}

/// Logs when the fence closes and opens. Returns on a shutdown while it is closed, because the
/// controllers cannot finish their work then.
async fn report_pauses(fence: &Fence, shutdown: &CancellationToken) {
    loop {
        fence.closed().await;
        warn!("cannot renew the Lease {LEASE} in time; changes are paused until it is renewed");
        if shutdown.run_until_cancelled(fence.opened()).await.is_none() {
            return;
        }
        info!("renewed the Lease {LEASE}; changes continue");
    }
}

/// Runs until shutdown, or until a controller cannot go on.
async fn control(
    context: Context,
    arguments: &Arguments,
    metrics: Metrics,
    sync_directory: Option<&Path>,
    url: Option<&str>,
    netboot: Option<&Netboot>,
) -> anyhow::Result<()> {
    let installed = kinds::wait_until_installed(&context);
    if context
        .shutdown
        .run_until_cancelled(installed)
        .await
        .is_none()
    {
        return Ok(());
    }
    tokio::spawn(namespaces::warn_of_sharing(context.clone()));
    let evaluator = nico_machines::configuration::Evaluator::default();
    let machines = nico_machines::run(
        context.clone(),
        arguments.machines(),
        metrics.machines,
        evaluator.clone(),
    );
    let comparer = evaluator.clone();
    let compare: nico_clusters::evaluations::Comparer = Arc::new(move |request| {
        let comparer = comparer.clone();
        Box::pin(async move { comparer.compare(&request).await })
    });
    let evaluate: nico_clusters::evaluations::Evaluator = Arc::new(move |configurations| {
        let evaluator = evaluator.clone();
        Box::pin(async move { evaluator.evaluate(&configurations).await })
    });
    let clusters = nico_clusters::run(
        context.clone(),
        arguments.clusters(),
        metrics.clusters,
        evaluate,
        compare,
    );
    let backups = async {
        let settings = arguments.backups();
        let access = nico_ssh::Access::new(
            context.client.clone(),
            &context.namespace,
            settings.allow_cross_namespace_secrets,
        );
        tokio::join!(
            nico_backups::run(context.clone(), settings),
            restored_tokens::run(context.clone(), access),
        );
        Ok(())
    };
    let notifications = async {
        nico_notifications::run(context.clone(), sync_directory.is_some(), url).await;
        Ok(())
    };
    let netboot = async {
        if let Some(netboot) = netboot {
            netboot.run(context.clone()).await;
        }
        Ok(())
    };
    let sync = async {
        if let Some(directory) = sync_directory {
            let clusters = arguments.clusters();
            let settings = nico_sync::Settings {
                directory: directory.to_owned(),
                allow_file_urls: clusters.allow_file_urls,
                default_git_repo: clusters.default_git_repo,
            };
            nico_sync::run(context.clone(), settings, metrics.sync).await;
        }
        Ok(())
    };
    tokio::try_join!(
        async { machines.await.context("the machine controllers failed") },
        async { clusters.await.context("the cluster controller failed") },
        backups,
        notifications,
        sync,
        netboot,
    )?;
    Ok(())
}
