//! `nico sync enable`: creates a GitSync or changes its settings.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use clap::Args;
use kube::Api;
use kube::api::{ListParams, Patch, PatchParams};
use nico_api::git_sync::Verification;
use nico_api::names::GitUrl;
use nico_api::references::LocalReference;
use nico_api::{GitSyncSpec, KubernetesCluster};
use nico_git::{Credentials, Git, SigningKey};
use serde_json::json;

use super::{Target, api};
use crate::connection::Management;
use crate::duration::duration;

#[derive(Args)]
#[group(skip)]
pub(super) struct Arguments {
    /// URL of the Git repository. Defaults to the repository of the existing clusters, with their ref and
    /// credentials.
    #[arg(value_name = "URL")]
    repository: Option<GitUrl>,
    /// Branch, tag or commit. Defaults to `main`.
    #[arg(long = "ref", value_name = "REF")]
    reference: Option<String>,
    /// Directory in the repository that contains the manifests. Defaults to `manifests`.
    #[arg(long, value_name = "DIR")]
    path: Option<String>,
    /// Secret with the credentials for the repository.
    #[arg(long, value_name = "NAME")]
    credentials_secret: Option<String>,
    /// Interval at which the repository is polled and drift is corrected. Defaults to one minute.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    interval: Option<Duration>,
    /// Apply only commits that are signed by a key in this file: SSH public keys, one per line, or the output of
    /// `gpg --armor --export`. Can be repeated. Replaces the previous keys.
    #[arg(long, value_name = "FILE")]
    signing_key: Vec<PathBuf>,
    /// Stop requiring signed commits.
    #[arg(long, conflicts_with = "signing_key")]
    allow_unsigned: bool,
    /// Preview the branches that match this pattern, such as `renovate/*`, and report each result as a commit status. Can be
    /// repeated. Replaces the previous patterns.
    #[arg(long, value_name = "PATTERN")]
    preview_branch: Vec<String>,
    /// Stop previewing branches.
    #[arg(long, conflicts_with = "preview_branch")]
    no_previews: bool,
    #[command(flatten)]
    target: Target,
}

pub(super) async fn run(arguments: Arguments) -> anyhow::Result<ExitCode> {
    let keys = arguments.signing_key.iter().map(|file| signing_keys(file));
    let public_keys = keys.collect::<anyhow::Result<Vec<_>>>()?.concat();
    if let Some(url) = &arguments.repository {
        // Refuses a password in the URL before it is stored.
        Git::new(url, &Credentials::Anonymous).await?;
    }
    let management = arguments.target.connection.open_for_changes().await?;
    let (client, namespace, name) = (
        &management.client,
        &management.namespace,
        &arguments.target.name,
    );
    let (mut spec, exists) = match nico_sync::get(client, namespace, name).await {
        Ok(sync) => (sync.spec, true),
        Err(nico_sync::Error::NotFound { .. }) => {
            (spec_of_clusters(&management, &arguments).await?, false)
        }
        Err(error) => return Err(error.into()),
    };
    spec.git_repo = arguments
        .repository
        .map_or(spec.git_repo, |url| url.to_string());
    spec.reference = arguments.reference.unwrap_or(spec.reference);
    spec.path = arguments.path.unwrap_or(spec.path);
    spec.credentials_ref = arguments
        .credentials_secret
        .map(|name| LocalReference { name })
        .or(spec.credentials_ref);
    spec.interval = arguments.interval.map_or(spec.interval, Into::into);
    if arguments.allow_unsigned || !public_keys.is_empty() {
        spec.verify = (!public_keys.is_empty()).then_some(Verification { public_keys });
    }
    if arguments.no_previews || !arguments.preview_branch.is_empty() {
        spec.preview_branches = arguments.preview_branch;
    }
    if exists {
        // One write, so that no commit of a new source is checked against the old keys.
        let mut patch = json!({"spec": spec});
        patch["spec"]["verify"] = json!(spec.verify);
        patch["spec"]["previewBranches"] = json!(spec.preview_branches);
        api(&management)
            .patch(name, &PatchParams::default(), &Patch::Merge(patch))
            .await?;
    }
    nico_sync::enable(client, namespace, name, spec).await?;
    arguments.target.sync_and_report(&management).await
}

/// Returns the source of the namespace's clusters, or of those that use the given repository.
async fn spec_of_clusters(
    management: &Management,
    arguments: &Arguments,
) -> anyhow::Result<GitSyncSpec> {
    let api: Api<KubernetesCluster> =
        Api::namespaced(management.client.clone(), &management.namespace);
    let given = arguments.repository.as_ref().map(GitUrl::as_str);
    let mut sources = Vec::new();
    for cluster in api.list(&ListParams::default()).await? {
        let url = cluster
            .spec
            .git_repo
            .filter(|url| !url.is_empty() && given.is_none_or(|it| it == url));
        let Some(url) = url else { continue };
        let mut spec = GitSyncSpec::new(url);
        let reference = cluster.spec.reference.filter(|it| !it.is_empty());
        // `HEAD` is the default branch, which a cluster without a ref follows.
        spec.reference = arguments
            .reference
            .clone()
            .or(reference)
            .unwrap_or_else(|| "HEAD".to_owned());
        spec.credentials_ref = cluster.spec.credentials_ref;
        sources.push(spec);
    }
    sources.dedup_by(|one, other| {
        (&one.git_repo, &one.reference) == (&other.git_repo, &other.reference)
    });
    ensure!(
        sources.len() < 2,
        "cannot choose a source: the clusters use different repositories or refs; give the URL and --ref"
    );
    match (sources.pop(), given) {
        (Some(spec), _) => Ok(spec),
        (None, Some(url)) => Ok(GitSyncSpec::new(url)),
        (None, None) => bail!(
            "cannot choose a repository: no cluster has a gitRepo; run `nico sync enable URL`"
        ),
    }
}

fn signing_keys(file: &Path) -> anyhow::Result<Vec<String>> {
    let name = file.display();
    let bytes = fs::read(file).with_context(|| format!("cannot read {name}"))?;
    let text = nico_yaml::decode(&bytes).map_err(|it| it.in_file(&name.to_string()))?;
    let lines = text
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    let keys = SigningKey::parse(&text)
        .map(|key| vec![key])
        .or_else(|| lines.map(SigningKey::parse).collect());
    let keys = keys.filter(|keys| !keys.is_empty()).with_context(|| {
        format!("cannot use {name}: it must contain SSH public keys, such as id_ed25519.pub, or the output of `gpg --armor --export`")
    })?;
    Ok(keys.iter().map(|key| key.as_str().to_owned()).collect())
}
