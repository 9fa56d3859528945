//! Lets the NICO server follow the repository, if that cannot deploy anything before the user's next push.

use std::path::Path;

use anyhow::{Context, ensure};
use kube::{Api, ResourceExt};
use nico_api::git_sync::DEFAULT_NAME;
use nico_api::names::CommitId;
use nico_api::{GitSync, GitSyncSpec, KubernetesCluster};
use nico_enrolment::init::{Outcome, file_url};
use nico_runtime::server_status::ServerStatus;

use crate::connection::Management;

/// The way in which the manifests reach the API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Delivery {
    /// A Git sync applies them after a push.
    Sync,
    /// A Git sync applies the cluster from another repository than that of its flake.
    OtherRepository,
    /// The user applies them, on the NICO server.
    Apply,
    /// The user, Flux or Argo CD applies them to a management cluster.
    ManagementCluster,
    /// The user applies them, and the operator reads the flake from the directory itself.
    Directory,
}

/// Returns the Git sync that applies `cluster`, or that follows its repository.
pub(crate) fn sync_of<'a>(
    cluster: &KubernetesCluster,
    syncs: impl Iterator<Item = &'a GitSync> + Clone,
) -> Option<&'a GitSync> {
    let name = cluster.name_any();
    let applying = syncs
        .clone()
        .find(|it| it.contains("KubernetesCluster", &name));
    let url = cluster.spec.git_repo.as_ref();
    applying.or_else(|| syncs.into_iter().find(|it| Some(&it.spec.git_repo) == url))
}

/// Creates or updates the Git sync. `request` is the user's choice, from `--sync` or `--no-sync`.
pub(super) async fn set_up(
    management: &Management,
    directory: &Path,
    outcome: &Outcome,
    request: Option<bool>,
) -> anyhow::Result<Delivery> {
    let (client, namespace, cluster) =
        (&management.client, &management.namespace, &outcome.cluster);
    let url = cluster.spec.git_repo.clone().unwrap_or_default();
    let is_server = ServerStatus::fetch(client).await.has_installer.is_some();
    ensure!(
        is_server || request != Some(true),
        "cannot follow the repository: only the NICO server has a Git sync; use Flux or Argo CD"
    );
    let without_sync = match (url == file_url(directory), is_server) {
        (true, _) => Delivery::Directory,
        (false, true) => Delivery::Apply,
        (false, false) => Delivery::ManagementCluster,
    };
    if !is_server {
        return Ok(without_sync);
    }
    let syncs = nico_sync::list(client, Some(namespace)).await?;
    let (name, mut spec) = if let Some(sync) = sync_of(cluster, syncs.iter()) {
        let is_same = sync.spec.git_repo == url;
        let is_current = is_same && sync.spec.credentials_ref == cluster.spec.credentials_ref;
        if is_current || !request.unwrap_or(is_same) {
            return Ok(if is_same {
                Delivery::Sync
            } else {
                Delivery::OtherRepository
            });
        }
        (sync.name_any(), sync.spec.clone())
    } else {
        let clusters = Api::<KubernetesCluster>::namespaced(client.clone(), namespace);
        let is_applied = clusters
            .get_metadata_opt(&cluster.name_any())
            .await?
            .is_some();
        // A sync would deploy at once what is pushed already, or what was just committed to the directory itself.
        let is_visible =
            outcome.repository.has_pushed_manifests || without_sync == Delivery::Directory;
        if !request.unwrap_or(!is_applied && !is_visible) {
            return Ok(without_sync);
        }
        let mut spec = GitSyncSpec::new(&url);
        let branch = cluster.spec.reference.clone();
        let branch = branch.filter(|it| !it.is_empty() && it.parse::<CommitId>().is_err());
        spec.reference = branch.unwrap_or(outcome.branch.clone());
        (free_name(&syncs, &cluster.name_any()), spec)
    };
    spec.git_repo = url;
    spec.credentials_ref = cluster.spec.credentials_ref.clone();
    let enabled = nico_sync::enable(client, namespace, &name, spec).await;
    enabled.context("cannot set up the Git sync; run this command again")?;
    Ok(Delivery::Sync)
}

/// Returns the name for a new Git sync. One that has never fetched a commit is replaced, because its URL is usually a
/// typo that the user has just corrected.
fn free_name(syncs: &[GitSync], cluster: &str) -> String {
    let is_free = |name: &String| {
        let same = syncs.iter().find(|it| it.name_any() == *name);
        let status = same.and_then(|it| it.status.as_ref());
        status.is_none_or(|it| it.last_attempted_commit.is_none())
    };
    let numbered = (2..).map(|number| format!("{cluster}-{number}"));
    let mut names = [DEFAULT_NAME, cluster]
        .map(str::to_owned)
        .into_iter()
        .chain(numbered);
    names.find(is_free).expect("the names do not end")
}
