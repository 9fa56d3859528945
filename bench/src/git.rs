//! A repository for the Git sync to follow.

use std::path::Path;

use anyhow::{Result, ensure};
use tokio::process::Command;

/// Creates a repository with an empty directory `manifests`.
///
/// # Errors
/// If the directory cannot be created, or `git` fails.
pub async fn init(repository: &Path) -> Result<()> {
    std::fs::create_dir_all(repository.join("manifests"))?;
    git(repository, &["init", "--initial-branch=main"])
        .await
        .map(drop)
}

/// Commits all files, and returns the commit.
///
/// # Errors
/// If `git` fails.
pub async fn commit(repository: &Path) -> Result<String> {
    git(repository, &["add", "--all"]).await?;
    git(repository, &["commit", "--message", "Change the files"]).await?;
    git(repository, &["rev-parse", "HEAD"]).await
}

async fn git(repository: &Path, arguments: &[&str]) -> Result<String> {
    let mut git = Command::new("git");
    git.args([
        "-c",
        "user.name=Benchmark",
        "-c",
        "user.email=benchmark@example.org",
    ]);
    let output = git.args(arguments).current_dir(repository).output().await?;
    ensure!(output.status.success(), "git {arguments:?}: {output:?}");
    Ok(String::from_utf8(output.stdout)?.trim().to_owned())
}
