//! `nico status`: clusters, their machines and configurations, as a tree.

use std::process::ExitCode;

use anyhow::bail;
use clap::Args;
use k8s_openapi::jiff::Timestamp;
use nico_clusters::report::snapshot::{Scope, Snapshot};
use nico_clusters::report::status::{self, StatusReport};
use nico_clusters::report::{changes, text};
use nico_terminal::tree::Line;

use crate::NOT_THERE_YET;
use crate::connection::{Connection, Management, cluster_name};
use crate::follow::{Followed, follow};
use crate::format::{Format, Output};
use crate::output::Screen;

/// Show the status of clusters and their machines.
///
/// Shows each cluster with its machines and configurations, and what they are waiting for. With the NICO server,
/// it also shows the Git sync and the server's own problems. Resources that you
/// are not allowed to read are reported and omitted.
///
/// Exit codes: 0 all listed clusters are Ready, 3 at least one is not or the server cannot store changes, 1 the clusters could not be read or the
/// named cluster does not exist, 2 invalid arguments. With --watch, q and Ctrl-C exit with code 0.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Name of a cluster. Defaults to all clusters in the namespace.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: Option<String>,
    /// Show clusters in all namespaces.
    #[arg(long, short = 'A', conflicts_with_all = ["cluster", "namespace"])]
    all_namespaces: bool,
    /// Watch for changes until you press q or Ctrl-C. A terminal is redrawn in place; otherwise, each change prints
    /// one line. With `--output json`, each change prints the full report on one line.
    #[arg(long, short)]
    watch: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) fn run(arguments: &Arguments) -> anyhow::Result<ExitCode> {
    tokio::runtime::Runtime::new()?.block_on(async {
        let management = match arguments.watch {
            true => arguments.connection.open_to_watch().await?,
            false => arguments.connection.open().await?,
        };
        let scope = Scope {
            namespace: (!arguments.all_namespaces).then_some(management.namespace.clone()),
            cluster: arguments.cluster.clone(),
        };
        match arguments.watch {
            true => {
                follow(
                    &management.client,
                    &scope,
                    arguments.output.format,
                    |snapshot, now| report(&management, snapshot, now),
                )
                .await
            }
            false => once(&management, &scope, arguments.output.format).await,
        }
    })
}

async fn once(management: &Management, scope: &Scope, format: Format) -> anyhow::Result<ExitCode> {
    let snapshot = Snapshot::read(&management.client, scope).await;
    if let Some(why) = snapshot.clusters.problem() {
        bail!("cannot read the clusters at {}: {why}", management.url);
    }
    let report = report(management, &snapshot, Timestamp::now());
    if let (Some(name), true) = (&scope.cluster, report.clusters.is_empty())
        && snapshot.clusters.iter().next().is_none()
        && report.unread.iter().all(|what| !what.contains(name))
    {
        let (namespace, url) = (&management.namespace, &management.url);
        let syncs = report.syncs.iter();
        let syncs: String = syncs
            .map(|sync| format!("; Git sync {}: {}", sync.name, sync.headline))
            .collect();
        bail!("KubernetesCluster {namespace}/{name} not found at {url}{syncs}");
    }
    format.print(&report, |width| text::of_status(&report, width))?;
    if format.is_text() && report.clusters.is_empty() && snapshot.machines.iter().next().is_some() {
        Screen::new().say("Run `nico machines` to list the machines.")?;
    }
    let is_ready = report.clusters.iter().all(|cluster| cluster.ready);
    Ok(match is_ready && report.server_failure.is_none() {
        true => ExitCode::SUCCESS,
        false => ExitCode::from(NOT_THERE_YET),
    })
}

/// Builds the status report, with the name of its API.
pub(crate) fn report(management: &Management, snapshot: &Snapshot, now: Timestamp) -> StatusReport {
    StatusReport {
        api: Some(management.url.clone()),
        ..status::report(snapshot, now)
    }
}

impl Followed for StatusReport {
    fn lines(&self, width: usize) -> Vec<Line> {
        text::of_status(self, width)
    }

    fn changes(&self, before: Option<&Self>) -> Vec<String> {
        changes::between(before, self)
    }

    fn is_same(&self, other: &Self) -> bool {
        let other = Self {
            observed_at: self.observed_at.clone(),
            ..other.clone()
        };
        *self == other
    }
}
