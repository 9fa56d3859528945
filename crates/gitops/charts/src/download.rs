//! Downloads of private charts for `nico gitops check --pull` and `nico gitops diff --pull`.

use nico_chart_registry::{Chart, Client, Error, Options, Source};
use nico_gitops::Repository;
use nico_gitops::graph::Graph;
use nico_gitops::render::helm::Downloader;
use nico_gitops::render::{Remote, SecretRefs};
use nico_versions::Constraint;

use crate::logins::Logins;

impl Downloader for Logins {
    fn download(
        &self,
        repository: &Repository,
        graph: &Graph,
        remote: &Remote,
        secrets: &SecretRefs,
    ) -> Result<(String, Vec<u8>), String> {
        let source = if remote.url.starts_with("oci://") {
            Source::Oci {
                url: format!("{}/{}", remote.url, remote.name),
                insecure: remote.is_insecure,
            }
        } else {
            Source::Repository {
                url: remote.url.clone(),
                chart: remote.name.clone(),
            }
        };
        let client = Client::new(Options::default());
        self.offer(&client, repository, graph, &source, secrets);
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_all().build();
        let runtime = runtime.map_err(|error| error.to_string())?;
        let chart = runtime.block_on(newest(&client, &source, &remote.version));
        let chart = chart.map_err(|error| error.to_string())?;
        Ok((chart.version.as_str().to_owned(), chart.archive))
    }
}

/// The chart with a tag or a version, or the newest one in a range.
async fn newest(client: &Client, source: &Source, wanted: &str) -> Result<Chart, Error> {
    let Ok(range) = Constraint::parse(wanted) else {
        return client.chart(source, wanted).await;
    };
    let listed = client.versions(source).await?;
    let exact = listed.iter().find(|one| one.tag == wanted);
    let found = exact.or_else(|| range.newest(&listed));
    let tag = found.map_or(wanted, |found| &found.tag);
    client.chart(source, tag).await
}
