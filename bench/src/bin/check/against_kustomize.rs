//! `nico build` and `nico check` against kustomize. Each time is that of whole processes.

use std::env;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use nico_bench::table::{Against, Table};
use nico_gitops::{disk, kustomize};

/// The part of kustomize's time for all directories that a check may take.
const CHECK_LIMIT: f64 = 0.05;

/// Compares the build of one directory.
pub(crate) fn build(root: &Path, folder: &str, runs: usize, table: &mut Table) -> Result<()> {
    let mut own = Command::new(env::current_exe()?);
    own.arg("--measure").arg(root).args(["--build", folder]);
    let time = median(&mut own, runs)?.context("the build failed")?;
    let peer = median(&mut kustomize(&root.join(folder))?, runs)?.context("kustomize failed")?;
    table.add(
        "build of one directory",
        time,
        "ms",
        Against::Peer("kustomize", peer),
    );
    Ok(())
}

/// Compares a check with the builds of all directories that kustomize can build without a network.
pub(crate) fn check(root: &Path, runs: usize, table: &mut Table) -> Result<()> {
    let repository = disk::load(root)?;
    let builds = kustomize::Builds::new(&repository);
    let (mut folders, mut peer) = (0, 0.0);
    for folder in kustomize::folders(&repository) {
        if builds
            .folder(&folder)
            .is_some_and(|built| built.findings.is_empty())
            && let Some(time) = median(&mut kustomize(&root.join(folder))?, runs)?
        {
            folders += 1;
            peer += time;
        }
    }
    ensure!(
        folders > 0,
        "kustomize built no directory of {}",
        root.display()
    );
    let mut own = Command::new(env::current_exe()?);
    let time = median(own.arg("--measure").arg(root), runs)?.context("the check failed")?;
    table.add(
        format!("kustomize, {folders} directories"),
        peer,
        "ms",
        Against::Nothing,
    );
    let limit = Against::AtMost(100.0 * CHECK_LIMIT);
    table.add("check, of that time", 100.0 * time / peer, "%", limit);
    Ok(())
}

/// The command that builds a directory: `kustomize`, or else the one in `kubectl`.
fn kustomize(folder: &Path) -> Result<Command> {
    let forms = [("kustomize", "build"), ("kubectl", "kustomize")];
    let is_installed = |program: &str| {
        let path = env::var_os("PATH").unwrap_or_default();
        env::split_paths(&path).any(|folder| folder.join(program).is_file())
    };
    let found = forms.into_iter().find(|(program, _)| is_installed(program));
    let (program, verb) = found.context("cannot compare with kustomize: install it, or kubectl")?;
    let mut command = Command::new(program);
    command
        .args([verb, "--load-restrictor", "LoadRestrictionsNone"])
        .arg(folder);
    Ok(command)
}

/// The median time of a command in ms; none if it fails.
fn median(command: &mut Command, runs: usize) -> Result<Option<f64>> {
    let mut times = Vec::new();
    for _ in 0..runs.max(1) {
        let started = Instant::now();
        if !command
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .status()?
            .success()
        {
            return Ok(None);
        }
        times.push(started.elapsed().as_secs_f64() * 1e3);
    }
    times.sort_by(f64::total_cmp);
    Ok(Some(times[times.len() / 2]))
}
