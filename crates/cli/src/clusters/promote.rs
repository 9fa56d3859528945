//! `nico override --promote`: gives a cluster a commit that has not finished its soak.

use anyhow::{Context, ensure};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::{KubernetesCluster, labels};
use nico_enrolment::edits;

use crate::connection::Management;
use crate::output::Screen;

/// `start` is the beginning of a commit, or empty for the latest one.
pub(super) async fn run(
    management: &Management,
    cluster: &KubernetesCluster,
    start: &str,
) -> anyhow::Result<()> {
    let (name, api, start) = (
        cluster.name_any(),
        management.api::<KubernetesCluster>(),
        start.trim().to_lowercase(),
    );
    let spec = cluster.spec.promotion.as_ref();
    let from = &spec
        .with_context(|| format!("{name} has no spec.promotion, so it gets each commit at once"))?
        .from;
    let status = cluster.status.as_ref().and_then(|it| it.promotion.as_ref());
    let latest = status.and_then(|it| it.latest_commit.as_ref());
    let latest = latest.with_context(|| {
        format!(
            "{name} has not read its repository yet; see {}",
            cluster.command("status")
        )
    })?;
    // Only these commits are known to have passed the sync, and its check of signatures.
    let history = api
        .get_opt(from)
        .await?
        .and_then(|it| it.status)
        .unwrap_or_default()
        .history;
    let known = [latest]
        .into_iter()
        .chain(history.iter().flat_map(|it| [&it.commit, it.name()]));
    let mut matches = known.filter(|it| it.starts_with(&start));
    let commit = matches
        .next()
        .with_context(|| format!("{from} has no commit {start}; see `nico history {from}`"))?;
    ensure!(
        start.is_empty() || matches.all(|it| it == commit),
        "more than one commit starts with {start}; use more digits"
    );
    let cluster = edits::annotate(
        &api,
        &name,
        labels::PROMOTE,
        &format!("{commit} {}", Timestamp::now()),
    )
    .await?;
    management
        .record(
            &cluster,
            "Promoted",
            format!("promoted {commit} without its soak"),
        )
        .await;
    let failure = history
        .iter()
        .find(|it| it.commit == *commit || it.name() == commit)
        .and_then(|it| it.failure.as_ref());
    if let Some(failure) = failure {
        Screen::remark(&format!(
            "warning: that commit has failed on {} of {from}",
            failure.machine
        ));
    }
    Ok(Screen::new().say(&format!(
        "{name} gets commit {commit:.7} now. Follow it with {}.",
        cluster.command("status --watch")
    ))?)
}
