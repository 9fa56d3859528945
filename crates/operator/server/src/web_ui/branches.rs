//! Previews the branches in `previewBranches` of each GitSync, one at a time, and writes the results to its status.
//!
//! The notifications turn those into commit statuses. The details stay in memory, and are computed again after a restart.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use k8s_openapi::api::core::v1::Secret;
use kube::{Api, ResourceExt};
use nico_api::git_sync::{BranchPreview, SyncedCommit, managed_by};
use nico_api::labels::RECONCILE_AT;
use nico_api::names::{CommitId, GitUrl};
use nico_api::nixos_configuration::Step;
use nico_api::{GitSync, KubernetesCluster};
use nico_clusters::report::snapshot::Snapshot;
use nico_git::{Credentials, FetchedCommit, SigningKey};
use nico_runtime::causes::chain;
use nico_runtime::status;
use nico_terminal::text::{abridge, printable};
use serde_json::json;

use super::revisions::{self, Comparison};
use super::state::{WebUi, is_cached};

const MANAGER: &str = "nico-previews";
const TICK: Duration = Duration::from_secs(1);
const MAX_BRANCHES: usize = 20;
/// The time after which a failed preview is repeated. Its cause may have been a server that was down.
const RETRY: Duration = Duration::from_mins(15);
const FETCH_TIMEOUT: Duration = Duration::from_mins(5);

/// The branches of a GitSync, as they were last listed.
struct Listing {
    at: Instant,
    /// The generation of the GitSync, and the last request to sync it.
    request: (Option<i64>, Option<String>),
    /// `None` if the repository could not be read, which the GitSync reports itself.
    branches: Option<Vec<(String, CommitId)>>,
}

/// Never returns.
pub(super) async fn run(ui: Arc<WebUi>) {
    let is_used = |it: &GitSync| {
        !it.spec.preview_branches.is_empty() || it.status.iter().any(|it| !it.previews.is_empty())
    };
    let mut listings = HashMap::new();
    loop {
        await_snapshot(&ui, |it| it.syncs.iter().any(is_used)).await;
        let snapshot = ui.snapshot().await;
        for sync in snapshot
            .syncs
            .iter()
            .filter(|it| is_used(it) && !it.spec.suspend)
        {
            let request = (
                sync.metadata.generation,
                sync.annotations().get(RECONCILE_AT).cloned(),
            );
            let is_current = |it: &Listing| {
                it.request == request && it.at.elapsed() < Duration::from(sync.spec.interval)
            };
            if !listings.get(&sync.uid()).is_some_and(is_current) {
                let (branches, at) = (list(&ui, sync).await.ok(), Instant::now());
                listings.insert(
                    sync.uid(),
                    Listing {
                        at,
                        request,
                        branches,
                    },
                );
            }
            if let Some(branches) = &listings[&sync.uid()].branches
                && let Err(error) = advance(&ui, &snapshot, sync, branches).await
            {
                tracing::warn!(
                    sync = sync.name_any(),
                    error = chain(&error),
                    "cannot store the previews"
                );
            }
        }
        tokio::time::sleep(TICK).await;
    }
}

async fn await_snapshot(ui: &WebUi, holds: impl Fn(&Snapshot) -> bool) {
    ui.cache
        .clone()
        .wait_for(|it| it.snapshot.as_ref().is_some_and(&holds))
        .await
        .ok();
}

/// Whether a rollout needs the memory and the processors.
fn is_building(snapshot: &Snapshot) -> bool {
    let mut attempts = snapshot
        .configurations
        .iter()
        .filter_map(|it| it.status.as_ref()?.last_attempt.as_ref());
    attempts.any(|it| {
        it.outcome.is_none() && matches!(it.step, Some(Step::Evaluate | Step::Build | Step::Copy))
    })
}

async fn access(ui: &WebUi, sync: &GitSync) -> Result<(GitUrl, Credentials), String> {
    let url = sync
        .spec
        .git_repo
        .parse::<GitUrl>()
        .map_err(|it| chain(&it))?;
    if url.is_file() && !ui.settings.allow_file_urls {
        return Err("the server does not allow file URLs".to_owned());
    }
    let Some(reference) = &sync.spec.credentials_ref else {
        return Ok((url, Credentials::Anonymous));
    };
    let secrets =
        Api::<Secret>::namespaced(ui.client.clone(), &sync.namespace().unwrap_or_default());
    let secret = secrets
        .get(&reference.name)
        .await
        .map_err(|it| chain(&it))?;
    Ok((
        url,
        Credentials::from_secret(&secret).map_err(|it| chain(&it))?,
    ))
}

async fn list(ui: &WebUi, sync: &GitSync) -> Result<Vec<(String, CommitId)>, String> {
    if sync.spec.preview_branches.is_empty() {
        return Ok(vec![]);
    }
    let (url, credentials) = access(ui, sync).await?;
    let found = nico_git::branches(
        &url,
        &sync.spec.preview_branches,
        &credentials,
        ui.settings.source_timeout,
    )
    .await;
    let mut branches = found.map_err(|it| chain(&it))?;
    branches.retain(|it| it.0 != sync.spec.reference.trim_start_matches("refs/heads/"));
    branches.truncate(MAX_BRANCHES);
    Ok(branches)
}

/// Reports what is known, or else makes the next preview.
async fn advance(
    ui: &WebUi,
    snapshot: &Snapshot,
    sync: &GitSync,
    branches: &[(String, CommitId)],
) -> kube::Result<()> {
    let is_synced = |it: &&KubernetesCluster| {
        it.namespace() == sync.namespace()
            && managed_by(&it.metadata) == sync.metadata.name.as_deref()
            && SyncedCommit::of(&it.metadata).is_some()
    };
    let stored = sync.status.as_ref().map_or(&[][..], |it| &it.previews);
    let (mut previews, mut due) = (vec![], vec![]);
    for cluster in snapshot.clusters.iter().filter(is_synced) {
        ui.revisions.send_if_modified(|revisions| {
            let results = &mut revisions
                .0
                .entry(revisions::key(cluster))
                .or_default()
                .previews;
            results.retain(|commit, _| branches.iter().any(|it| it.1.as_str() == commit));
            for (branch, commit) in branches {
                let result = results.get(commit.as_str());
                let preview = describe(
                    branch,
                    commit,
                    &cluster.name_any(),
                    result.map(|it| &it.1),
                    stored,
                );
                if result.is_none_or(|it| preview.passed == Some(false) && it.0.elapsed() > RETRY) {
                    due.push((revisions::key(cluster), commit));
                }
                previews.push(preview);
            }
            false
        });
    }
    if previews != stored {
        let fields = if previews.is_empty() {
            json!({})
        } else {
            json!({"previews": previews})
        };
        let written = status::apply(&ui.client, MANAGER, sync, fields).await?;
        ui.catch_up(|it| is_cached(&it.syncs, &written)).await;
    } else if let Some((key, commit)) = due.into_iter().next().filter(|_| !is_building(snapshot)) {
        let preview = async {
            match verify(ui, sync, commit).await {
                Ok(()) => revisions::preview(ui, &key, commit.as_str()).await,
                Err(cause) => Comparison::Failed(format!("not previewed: {cause}")),
            }
        };
        let result = tokio::select! {
            result = preview => (Instant::now(), result),
            () = await_snapshot(ui, is_building) => return Ok(()),
        };
        ui.revisions.send_modify(|it| {
            let results = &mut it.0.entry(key).or_default().previews;
            results.insert(commit.to_string(), result);
        });
    }
    Ok(())
}

/// After a restart, the stored result holds until there is a new one.
fn describe(
    branch: &str,
    commit: &CommitId,
    cluster: &str,
    result: Option<&Comparison>,
    stored: &[BranchPreview],
) -> BranchPreview {
    let earlier = stored
        .iter()
        .find(|it| it.commit == commit.as_str() && it.cluster == cluster);
    let (passed, message) = match (result, earlier) {
        (Some(Comparison::Done(preview)), _) => match nico_preview::render::verdict(preview) {
            Ok(changes) => (Some(true), changes),
            Err(cause) => (Some(false), cause),
        },
        (Some(Comparison::Failed(cause)), _) => (Some(false), cause.replace('\n', " ")),
        (_, Some(earlier)) => (earlier.passed, earlier.message.clone()),
        (_, None) => (None, "is being previewed".to_owned()),
    };
    BranchPreview {
        branch: printable(branch),
        commit: commit.to_string(),
        cluster: cluster.to_owned(),
        message: abridge(printable(&message), 300),
        passed,
    }
}

/// An evaluation runs as the server's user, so it needs the same signature as a deployment.
async fn verify(ui: &WebUi, sync: &GitSync, commit: &CommitId) -> Result<(), String> {
    let Some(verification) = &sync.spec.verify else {
        return Ok(());
    };
    let keys = Vec::from_iter(
        verification
            .public_keys
            .iter()
            .filter_map(|it| SigningKey::parse(it)),
    );
    let (url, credentials) = access(ui, sync).await?;
    let fetched = FetchedCommit::fetch(
        &url,
        commit,
        &credentials,
        &ui.access.directory.work(),
        FETCH_TIMEOUT,
    )
    .await;
    fetched
        .map_err(|it| chain(&it))?
        .verify(&keys)
        .await
        .map_err(|it| chain(&it))
}
