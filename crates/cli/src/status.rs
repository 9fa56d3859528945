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

/// Show clusters with their machines and configurations, and what they wait for.
///
/// Ends with 0 when every cluster that is shown is Ready, with 3 when one is not, with 1 when
/// the clusters cannot be read or the named one does not exist, and with 2 when an argument is
/// wrong. With --watch: with 0 on q or Ctrl-C. What may not be read is named and left out.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Name of a cluster; all clusters of the namespace without it.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: Option<String>,
    /// Show the clusters of all namespaces.
    #[arg(long, short = 'A', conflicts_with_all = ["cluster", "namespace"])]
    all_namespaces: bool,
    /// Go on until q or Ctrl-C: drawn again in place on a terminal, else a line for each change, with
    /// `--output json` a report on one line after each change.
    #[arg(long, short)]
    watch: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) fn run(arguments: &Arguments) -> anyhow::Result<ExitCode> {
    tokio::runtime::Runtime::new()?.block_on(async {
        let management = arguments.connection.open().await?;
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
                    status::report,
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
    let report = status::report(&snapshot, Timestamp::now());
    if let (Some(name), true) = (&scope.cluster, report.clusters.is_empty())
        && snapshot.clusters.iter().next().is_none()
        && report.unread.iter().all(|what| !what.contains(name))
    {
        let namespace = scope.namespace.as_deref().unwrap_or_default();
        bail!("there is no KubernetesCluster {namespace}/{name}");
    }
    if format.is_text() && report.clusters.is_empty() && report.unread.is_empty() {
        let screen = Screen::new();
        screen.say("There are no clusters.")?;
        if snapshot.machines.iter().next().is_some() {
            screen.say("`nico machines` shows the machines.")?;
        }
    }
    format.print(&report, |width| text::of_status(&report, width))?;
    let is_ready = |report: &StatusReport| report.clusters.iter().all(|cluster| cluster.ready);
    Ok(match is_ready(&report) {
        true => ExitCode::SUCCESS,
        false => ExitCode::from(NOT_THERE_YET),
    })
}

impl Followed for StatusReport {
    fn lines(&self, width: usize) -> Vec<Line> {
        text::of_status(self, width)
    }

    fn changes(&self, before: Option<&Self>) -> Vec<String> {
        changes::between(before, self)
    }

    fn is_same(&self, other: &Self) -> bool {
        (&self.clusters, &self.unread, &self.operator)
            == (&other.clusters, &other.unread, &other.operator)
    }
}
