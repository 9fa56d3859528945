//! `nico history`: the commits that a cluster has deployed.

use std::process::Command;

use clap::Args;
use jiff::Timestamp;
use nico_api::kubernetes_cluster::HistoryEntry;
use nico_api::names::CommitId;
use nico_clusters::report::history::{Entry, History};

use crate::connection::{Connection, cluster_name};
use crate::format::Output;

/// List the commits that a cluster has deployed.
///
/// Shows the last 20 commits, newest first, with the result of each. In a clone of the cluster's repository, it
/// also shows their subjects and authors.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Name of the cluster.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: String,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let management = arguments.connection.open().await?;
    let cluster = management.cluster(&arguments.cluster).await?;
    let status = cluster.status.unwrap_or_default();
    let history = History {
        api: management.url,
        namespace: management.namespace,
        name: arguments.cluster,
        rollback: status.rollback,
        entries: status.history.into_iter().map(with_details).collect(),
    };
    let format = arguments.output.format;
    format.print(&history, |width| history.lines(Timestamp::now(), width))
}

/// Adds the author and the subject, if the repository in the current directory has the commit.
pub(super) fn with_details(deployment: HistoryEntry) -> Entry {
    let details = deployment.name().parse().ok().and_then(|it| details(&it));
    let (author, subject) = details.unzip();
    Entry {
        deployment,
        author,
        subject,
    }
}

fn details(commit: &CommitId) -> Option<(String, String)> {
    let mut git = Command::new("git");
    git.args(["log", "-1", "--no-show-signature", "--format=%an%n%s"]);
    // A partial clone would otherwise ask its remote for a commit that it lacks.
    git.args([commit.as_str(), "--"])
        .env("GIT_NO_LAZY_FETCH", "1");
    let output = git.output().ok().filter(|it| it.status.success())?;
    let text = String::from_utf8_lossy(&output.stdout);
    let (author, subject) = text.split_once('\n')?;
    Some((author.to_owned(), subject.trim_end().to_owned()))
}
