//! `nico history`: the commits that a cluster has deployed.

use std::process::Command;
use std::time::Duration;

use clap::Args;
use jiff::Timestamp;
use kube::ResourceExt;
use nico_api::KubernetesCluster;
use nico_api::kubernetes_cluster::HistoryEntry;
use nico_api::names::CommitId;
use nico_clusters::report::history::{self, Entry, History};
use nico_clusters::report::snapshot::{Scope, Snapshot};
use nico_enrolment::commits::Repository;

use crate::connection::{Connection, Management, cluster_name};
use crate::format::Output;

const FETCH_TIMEOUT: Duration = Duration::from_secs(5);

/// List the commits that a cluster has deployed.
///
/// Shows the last 20 commits, newest first, with the result of each and the cause of a failure. Subjects and authors
/// come from the clone in the current directory, or else from the cluster's repository.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Name of the cluster. Defaults to the only one in the namespace.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: Option<String>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let management = arguments.connection.open().await?;
    let name = management.named_or_only(arguments.cluster).await?;
    let cluster = management.cluster(&name).await?;
    let scope = Scope {
        namespace: Some(management.namespace.clone()),
        cluster: Some(name),
    };
    let mut history = report(
        &management,
        &Snapshot::read(&management.client, &scope).await,
        &cluster,
    );
    fetch_details(&management, &cluster, &mut history.entries).await;
    let format = arguments.output.format;
    format.print(&history, |width| history.lines(Timestamp::now(), width))
}

pub(crate) fn report(
    management: &Management,
    snapshot: &Snapshot,
    cluster: &KubernetesCluster,
) -> History {
    let status = cluster.status.clone().unwrap_or_default();
    let entry = |it: HistoryEntry| Entry {
        cause: history::cause(snapshot, cluster, &it),
        ..with_details(it)
    };
    History {
        api: management.url.clone(),
        namespace: management.namespace.clone(),
        name: cluster.name_any(),
        rollback: status.rollback,
        entries: status.history.into_iter().map(entry).collect(),
    }
}

/// Adds the missing authors and subjects, if the user can reach the cluster's repository.
async fn fetch_details(
    management: &Management,
    cluster: &KubernetesCluster,
    entries: &mut [Entry],
) {
    let missing = entries.iter_mut().filter(|it| it.subject.is_none());
    let (ids, missing): (Vec<CommitId>, Vec<_>) = missing
        .filter_map(|it| Some((it.deployment.name().parse::<CommitId>().ok()?, it)))
        .unzip();
    if !ids.is_empty()
        && let Some(Ok(url)) = cluster.spec.git_repo.as_deref().map(str::parse)
        && let Ok(repository) =
            Repository::fetch(&management.client, &url, FETCH_TIMEOUT, cluster, &ids).await
    {
        for (id, entry) in ids.iter().zip(missing) {
            (entry.author, entry.subject) = repository
                .commit(id)
                .await
                .map(|it| (it.author, it.subject))
                .unzip();
        }
    }
}

/// Adds the author and the subject, if the repository in the current directory has the commit.
pub(super) fn with_details(deployment: HistoryEntry) -> Entry {
    let details = deployment.name().parse().ok().and_then(|it| details(&it));
    let (author, subject) = details.unzip();
    Entry {
        deployment,
        author,
        subject,
        cause: None,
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
