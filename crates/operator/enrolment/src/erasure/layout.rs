//! Evaluates which disks the flake erases.

use std::path::{Path, PathBuf};

use futures::future::join_all;
use kube::ResourceExt;
use nico_api::names::{FlakeReference, GitUrl};
use nico_evaluation::{Evaluator, Flake, Request};

use super::state::{Cause, Disks, Erasure};
use crate::error::Error;
use crate::preflight;
use crate::programs::{AUTHOR, git};

const DEVICES: &str = "name: system: map (disk: disk.device) \
    (builtins.attrValues (system.config.disko.devices.disk or { }))";

/// Returns the disks of each erasure, in the same order. Uses the pushed commit, as the operator does, but the user's
/// credentials.
pub async fn layouts(erasures: &[Erasure]) -> Vec<Disks> {
    layouts_from(None, erasures).await
}

/// Like [`layouts`], but takes the flake of a cluster from the working tree of the repository in `directory`.
pub async fn layouts_in(directory: &Path, erasures: &[Erasure]) -> Vec<Disks> {
    layouts_from(Some(directory), erasures).await
}

async fn layouts_from(working_tree: Option<&Path>, erasures: &[Erasure]) -> Vec<Disks> {
    let evaluator = Evaluator::interactive();
    let mut layouts = Vec::new();
    for group in erasures.chunk_by(|one, other| one.cause == other.cause) {
        match evaluate(&evaluator, working_tree, group).await {
            Ok(disks) => layouts.extend(disks),
            Err(error) => layouts.extend(vec![unknown(&error); group.len()]),
        }
    }
    layouts
}

/// Evaluates the layouts of erasures that have the same cause.
async fn evaluate(
    evaluator: &Evaluator,
    working_tree: Option<&Path>,
    group: &[Erasure],
) -> Result<Vec<Disks>, Error> {
    let work = tempfile::tempdir().map_err(Error::file(&std::env::temp_dir()))?;
    let (url, outputs): (String, Vec<String>) = match &group[0].cause {
        Cause::Cluster(cluster, planes) => {
            let spec = &cluster.spec;
            let source = match working_tree {
                Some(directory) => snapshot(work.path(), directory).await?,
                None => {
                    fetch(
                        work.path(),
                        spec.git_repo.as_deref(),
                        spec.reference.as_deref(),
                    )
                    .await?
                }
            };
            let clone = work.path().join("flake");
            std::fs::create_dir(&clone).map_err(Error::file(&clone))?;
            let flake = preflight::prepare(&source, &clone, cluster, planes).await?;
            let outputs = group.iter().map(|it| it.machine.name_any());
            (flake.display().to_string(), outputs.collect())
        }
        Cause::Configuration(configuration) => {
            let spec = &configuration.spec;
            let reference = spec.flake.parse::<FlakeReference>();
            let reference = reference.map_err(|error| Error::Refused(error.to_string()))?;
            let url = match &reference {
                FlakeReference::Other { flake, .. } => flake.clone(),
                FlakeReference::Own(_) => {
                    let source =
                        fetch(work.path(), spec.git_repo.as_deref(), Some(&spec.reference)).await?;
                    let subdirectory = spec.configuration_subdir.as_deref().unwrap_or_default();
                    source.join(subdirectory).display().to_string()
                }
            };
            (url, vec![reference.attribute().to_string(); group.len()])
        }
    };
    let flake = Flake::new(&url, DEVICES);
    let requests = outputs.iter().map(|it| Request::new(it));
    let results = join_all(requests.map(|request| evaluator.evaluate(&flake, request))).await;
    let disks = results.into_iter().map(|result| match result {
        Ok(evaluated) => match serde_json::from_value::<Vec<String>>(evaluated.details) {
            Ok(devices) if !devices.is_empty() => Disks::Known(devices),
            _ => Disks::Unknown("the flake defines no disko.devices.disk for it".to_owned()),
        },
        Err(error) => unknown(&error),
    });
    Ok(disks.collect())
}

/// Checks out one commit of a repository below `work`, and returns its directory.
async fn fetch(work: &Path, url: Option<&str>, reference: Option<&str>) -> Result<PathBuf, Error> {
    let url = url.ok_or_else(|| Error::Refused("the manifest has no gitRepo".to_owned()))?;
    let url = url.parse::<GitUrl>();
    let url = url.map_err(|error| Error::Refused(error.to_string()))?;
    let reference = reference.filter(|it| !it.is_empty()).unwrap_or("HEAD");
    git(work, &["init", "--quiet", "source"]).await?;
    let source = work.join("source");
    git(&source, &["remote", "add", "origin", url.as_str()]).await?;
    git(&source, &["fetch", "--quiet", "--", "origin", reference]).await?;
    git(
        &source,
        &["checkout", "--quiet", "-B", "main", "FETCH_HEAD"],
    )
    .await?;
    Ok(source)
}

/// Commits the files in `directory` to a new repository below `work`, and returns its directory.
async fn snapshot(work: &Path, directory: &Path) -> Result<PathBuf, Error> {
    git(work, &["init", "--quiet", "source"]).await?;
    let source = work.join("source");
    let own = format!("--git-dir={}", source.join(".git").display());
    git(directory, &[&own, "--work-tree=.", "add", "--all"]).await?;
    let commit = [
        "commit",
        "--no-gpg-sign",
        "--no-verify",
        "--message=snapshot",
    ];
    git(&source, &[&AUTHOR[..], &commit].concat()).await?;
    Ok(source)
}

/// Keeps one line of an error. Git states the cause in its first `fatal:` line, and Nix in its last `error:` line.
fn unknown(error: &dyn std::error::Error) -> Disks {
    let text = error.to_string();
    let git = text.split_once("fatal: ");
    let cause = git.or_else(|| text.rsplit_once("error: "));
    let cause = cause.map_or(text.as_str(), |(_, cause)| cause);
    let cause = cause.lines().next().unwrap_or_default().trim();
    Disks::Unknown(format!("cannot evaluate it: {cause}"))
}
