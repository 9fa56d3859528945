//! Looks up, in the background, what the commits of a cluster contain.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use kube::ResourceExt;
use nico_api::KubernetesCluster;
use nico_api::kubernetes_cluster::HistoryEntry;
use nico_api::names::CommitId;
use nico_enrolment::Error;
use nico_preview::report::ClusterPreview;
use nico_preview::{Request, Target};
use nico_runtime::causes::chain;

use super::repository::{self, Commit};
use super::state::WebUi;

/// The time after which a commit that could not be read is requested again.
const RETRY: Duration = Duration::from_mins(2);

/// The namespace and the name of a cluster.
type Key = (String, String);

/// What is known about the commits of all clusters.
#[derive(Clone, Default)]
pub(super) struct Revisions(pub(super) HashMap<Key, Details>);

/// What is known about the commits of one cluster.
#[derive(Clone, Default)]
pub(super) struct Details {
    pub(super) commits: HashMap<String, Commit>,
    requested: HashMap<String, Instant>,
    /// The commits that the remote no longer has.
    lost: HashSet<String>,
    /// The latest comparison, and the commit that it compared with the running systems.
    pub(super) comparison: Option<(String, Comparison)>,
    /// The previews of branches, by their commit, each with the time at which it has ended.
    pub(super) previews: HashMap<String, (Instant, Comparison)>,
}

/// The result of `nico plan --ref`.
#[derive(Clone)]
pub(super) enum Comparison {
    Running,
    Done(Arc<ClusterPreview>),
    Failed(String),
}

pub(super) fn key(cluster: &KubernetesCluster) -> Key {
    (cluster.namespace().unwrap_or_default(), cluster.name_any())
}

/// Starts to fetch the commits of a cluster's history that are not known yet.
pub(super) fn request_commits(ui: &Arc<WebUi>, cluster: &KubernetesCluster) {
    let history = cluster.status.as_ref().map_or(&[][..], |it| &it.history);
    let source = cluster.status.as_ref().and_then(|it| it.source.as_ref());
    let names = || {
        history
            .iter()
            .map(HistoryEntry::name)
            .chain(source.map(|it| &it.commit))
    };
    let mut missing: Vec<CommitId> = vec![];
    ui.revisions.send_if_modified(|revisions| {
        let details = revisions.0.entry(key(cluster)).or_default();
        (details.commits).retain(|id, _| names().any(|it| it == id));
        details.requested.retain(|_, time| time.elapsed() < RETRY);
        for id in names() {
            let is_known = details.commits.contains_key(id) || details.lost.contains(id);
            if !is_known && !details.requested.contains_key(id) {
                details.requested.insert(id.clone(), Instant::now());
                missing.extend(id.parse::<CommitId>());
            }
        }
        false
    });
    if !missing.is_empty() {
        tokio::spawn(fetch_commits(ui.clone(), cluster.clone(), missing));
    }
}

async fn fetch_commits(ui: Arc<WebUi>, cluster: KubernetesCluster, ids: Vec<CommitId>) {
    // The cluster's own conditions report a repository that cannot be read.
    let Ok(repository) = repository::fetch(&ui.client, &ui.settings, &cluster, &ids).await else {
        return;
    };
    for id in ids {
        let commit = repository.commit(&id).await;
        ui.revisions.send_modify(|revisions| {
            let details = revisions.0.entry(key(&cluster)).or_default();
            match commit {
                Some(commit) => drop(details.commits.insert(id.to_string(), commit)),
                None => details.lost.extend([id.to_string()]),
            }
        });
    }
}

/// Starts to compare the running systems of a cluster with those of its desired commit. Only one comparison
/// runs at a time, because an evaluation needs much memory.
pub(super) fn compare(ui: &Arc<WebUi>, cluster: &KubernetesCluster) -> Result<(), Error> {
    let desired = cluster.status.as_ref().and_then(|it| {
        let source = it.source.as_ref().filter(|_| it.rollback.is_none());
        source
            .map(|it| &it.commit)
            .or(it.history.first().map(|it| &it.commit))
    });
    let refused = |why: &str| Error::Refused(format!("cannot compare the systems: {why}"));
    let commit = desired
        .ok_or_else(|| refused("the cluster has no commit yet"))?
        .clone();
    let is_started = ui.revisions.send_if_modified(|revisions| {
        let is_running = |it: &Details| matches!(it.comparison, Some((_, Comparison::Running)));
        let is_free = !revisions.0.values().any(is_running);
        if is_free {
            revisions.0.entry(key(cluster)).or_default().comparison =
                Some((commit.clone(), Comparison::Running));
        }
        is_free
    });
    if !is_started {
        return Err(refused(
            "another comparison is running; try again when it has finished",
        ));
    }
    let (ui, key) = (ui.clone(), key(cluster));
    tokio::spawn(async move {
        let comparison = preview(&ui, &key, &commit).await;
        ui.revisions
            .send_modify(|it| it.0.entry(key).or_default().comparison = Some((commit, comparison)));
    });
    Ok(())
}

/// Previews a commit. Dropping the future ends the evaluation.
pub(super) async fn preview(ui: &WebUi, (namespace, name): &Key, commit: &str) -> Comparison {
    let request = Request {
        target: Target::Reference(commit.to_owned()),
        namespace: Some(namespace.clone()),
        cluster: Some(name.clone()),
        manifests: "manifests".to_owned(),
        settings: ui.settings.clone(),
    };
    let (mut sender, receiver) = tokio::sync::oneshot::channel();
    let (runtime, client) = (tokio::runtime::Handle::current(), ui.client.clone());
    // A preview is not `Send`. It ends when the receiver is dropped, so it does not delay a shutdown.
    tokio::task::spawn_blocking(move || {
        let result = runtime.block_on(async {
            tokio::select! {
                result = nico_preview::preview_in_background(&client, &request) => Some(result.map_err(|it| chain(&it))),
                () = sender.closed() => None,
            }
        });
        if let Some(result) = result {
            sender.send(result).ok();
        }
    });
    match receiver
        .await
        .unwrap_or_else(|_| Err("the comparison was interrupted".to_owned()))
    {
        Ok(preview) => Comparison::Done(Arc::new(
            preview.clusters.into_iter().next().unwrap_or_default(),
        )),
        Err(error) => Comparison::Failed(error),
    }
}
