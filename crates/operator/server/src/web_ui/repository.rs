//! Finds the repository of a cluster with the server's settings.

use kube::Client;
use nico_api::KubernetesCluster;
use nico_api::names::{CommitId, GitUrl};
use nico_clusters::Settings;
use nico_enrolment::Error;
pub(super) use nico_enrolment::commits::Commit;
use nico_enrolment::commits::Repository;
use nico_runtime::causes::chain;

/// Returns the URL of a cluster's repository.
pub(super) fn url<'a>(cluster: &'a KubernetesCluster, settings: &'a Settings) -> Option<&'a str> {
    let urls = [&cluster.spec.git_repo, &settings.default_git_repo].into_iter();
    urls.flatten().map(String::as_str).find(|it| !it.is_empty())
}

pub(super) async fn fetch(
    client: &Client,
    settings: &Settings,
    cluster: &KubernetesCluster,
    commits: &[CommitId],
) -> Result<Repository, Error> {
    let url = url(cluster, settings).unwrap_or_default().parse::<GitUrl>();
    let url = url.map_err(|error| Error::Refused(chain(&error)))?;
    if url.is_file() && !settings.allow_file_urls {
        return Err(Error::Refused(format!(
            "cannot read {url}: the server does not allow file URLs"
        )));
    }
    Repository::fetch(client, &url, settings.source_timeout, cluster, commits).await
}
