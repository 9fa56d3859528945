//! `nico rollback`: pins a cluster to an earlier commit.

use std::time::Duration;

use anyhow::{anyhow, bail, ensure};
use clap::Args;
use kube::ResourceExt;
use kube::runtime::wait::await_condition;
use nico_api::kubernetes_cluster::conditions::SOURCE_RESOLVED;
use nico_api::kubernetes_cluster::{HistoryEntry, HistoryResult, Rollback};
use nico_api::{KubernetesCluster, condition};
use nico_cluster_plan::plan::rollback;
use nico_cluster_plan::plan::rollback::Proposal;
use nico_clusters::report::text::short;
use nico_enrolment::edits;

use super::{announce, history};
use crate::connection::{Connection, Management, cluster_name};
use crate::output::Screen;

/// Maximum time to wait until the operator has seen the request.
const ACKNOWLEDGMENT_TIMEOUT: Duration = Duration::from_secs(10);

/// Roll a cluster back to the previous commit.
///
/// Pins the cluster to the last commit that every node ran, until a newer commit changes a system. Git is not changed. The
/// rollback is an ordinary rollout, with the same drains and checks. It restores the nodes' systems, but neither
/// the manifests nor any data.
///
/// After a rollback has finished, the command goes back one more commit. Until then, it retries the same one.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Name of the cluster.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: String,
    /// Roll back to this commit from `nico history` instead. The first digits are enough.
    #[arg(long, value_name = "COMMIT")]
    to: Option<String>,
    /// Allow a Kubernetes downgrade on the control plane nodes. Across minor versions, this may corrupt etcd's data.
    #[arg(long)]
    allow_downgrade: bool,
    /// End the rollback, and roll out the latest commit again.
    #[arg(long, conflicts_with_all = ["to", "allow_downgrade"])]
    cancel: bool,
    /// Skip the confirmation prompt.
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let (management, name) = (
        arguments.connection.open_for_changes().await?,
        &arguments.cluster,
    );
    let cluster = management.cluster(name).await?;
    ensure!(
        cluster.metadata.deletion_timestamp.is_none(),
        "cannot roll back {name}: it is being deleted"
    );
    if arguments.cancel {
        return cancel(&management, &cluster, arguments.yes).await;
    }
    let mut proposal = rollback::propose(&cluster, arguments.to.as_deref())
        .map_err(|cause| anyhow!("cannot roll back {name}: {cause}"))?;
    proposal.rollback.allow_downgrade = arguments.allow_downgrade;
    let danger = proposal.danger(&cluster);
    if let Some(danger) = danger.filter(|_| !arguments.allow_downgrade) {
        bail!(
            "cannot roll back {name}: {danger}; push a fix instead, or run `nico etcd backup {name}` and add --allow-downgrade"
        );
    }
    let consequences = consequences(&management, &cluster, &proposal);
    announce(&consequences, &format!("Roll back {name}?"), arguments.yes)?;
    let pin = &proposal.rollback;
    let cluster = edits::set_rollback(&management.api(), name, Some(pin)).await?;
    let note = format!("requested a rollback to {}", pin.commit);
    management.record(&cluster, "RollbackRequested", note).await;
    await_acknowledgment(&management, name, pin).await
}

fn consequences(
    management: &Management,
    cluster: &KubernetesCluster,
    proposal: &Proposal,
) -> Vec<String> {
    let name = cluster.name_any();
    let describe = |entry: &HistoryEntry| {
        let description = history::with_details(entry.clone()).description();
        let later = entry
            .introduced_by
            .iter()
            .map(|_| format!(" (same systems as {})", short(&entry.commit)));
        let line = format!(
            "{}{} {:?}",
            short(entry.name()),
            String::from_iter(later),
            entry.result
        );
        description.map_or(line.clone(), |it| format!("{line}: {it}"))
    };
    let mut lines = vec![
        format!(
            "Cluster {name} at {} is rolled back node by node:",
            management.url
        ),
        format!("  from {}", describe(&proposal.current)),
        format!("  to   {}", describe(&proposal.target)),
        "It stays there until a newer commit changes a system. Manifests and data are not rolled back."
            .to_owned(),
    ];
    if proposal.target.result != HistoryResult::Succeeded {
        lines.push("Warning: this commit has never run on every node.".to_owned());
    }
    if let Some((from, to)) = &proposal.downgrade {
        lines.push(format!(
            "Warning: Kubernetes is downgraded from {from} to {to}."
        ));
    }
    if let Some(change) = proposal.irreversible(cluster) {
        lines.push(format!("Warning: {}; {}.", change.why(), change.way_back()));
    }
    if cluster.is_paused() {
        lines.push(format!(
            "The cluster is paused, so the rollback waits for `nico resume {name}`."
        ));
    }
    let mut statuses = cluster.status.iter();
    if !statuses.any(|it| condition::is_true(&it.conditions, SOURCE_RESOLVED)) {
        lines.push(
            "The cluster cannot read its Git repository, and the rollback waits until it can."
                .to_owned(),
        );
    }
    lines
}

/// Reports whether the operator has accepted the pin, or dropped it because of a commit that has just arrived.
async fn await_acknowledgment(
    management: &Management,
    name: &str,
    pin: &Rollback,
) -> anyhow::Result<()> {
    let is_active = |cluster: &KubernetesCluster| {
        let mut statuses = cluster.status.iter();
        statuses.any(|status| status.rollback.as_ref() == Some(pin))
    };
    let is_answered = |cluster: Option<&KubernetesCluster>| {
        cluster.is_none_or(|it| is_active(it) || rollback::requested(it).is_none())
    };
    let answer = await_condition(management.api(), name, is_answered);
    let commit = short(&pin.commit);
    let state = match tokio::time::timeout(ACKNOWLEDGMENT_TIMEOUT, answer).await {
        Ok(Ok(Some(cluster))) if is_active(&cluster) => format!("{name} is pinned to {commit}"),
        Ok(Ok(_)) => bail!(
            "cannot roll back {name}: a newer commit has just arrived and ended the rollback; see `nico history {name}`"
        ),
        _ => format!("Requested the rollback to {commit}, but the operator has not started it yet"),
    };
    Ok(Screen::new().say(&format!(
        "{state}. Follow it with `nico status {name} --watch`."
    ))?)
}

async fn cancel(
    management: &Management,
    cluster: &KubernetesCluster,
    yes: bool,
) -> anyhow::Result<()> {
    let name = cluster.name_any();
    let Some(pin) = rollback::requested(cluster) else {
        return Ok(Screen::new().say(&format!("{name} is not rolled back"))?);
    };
    let consequence = format!(
        "Cluster {name} at {} leaves {}, and rolls out {} again.",
        management.url,
        short(&pin.commit),
        short(&pin.instead_of)
    );
    announce(&[consequence], "End the rollback?", yes)?;
    let cluster = edits::set_rollback(&management.api(), &name, None).await?;
    let note = "canceled the rollback".to_owned();
    management.record(&cluster, "RollbackCanceled", note).await;
    Ok(Screen::new().say(&format!("{name} follows Git again"))?)
}
