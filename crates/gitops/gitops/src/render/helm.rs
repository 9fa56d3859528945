//! `helm template` and `helm pull`, with a timeout and a cache of charts.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;
use std::fs::{self, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use nico_process::{Command, Runner};

use crate::graph::Graph;
use crate::load::Repository;

use super::chart::{digest, source_of};
use super::{Chart, NotRendered, Origin, Remote, SecretRefs};

/// The timeout of one call.
const DEADLINE: Duration = Duration::from_secs(60);

/// Output limit: the objects of a release fit into a Secret of 1 MiB, compressed.
const MAX_OUTPUT_BYTES: u64 = 32 * 1024 * 1024;

/// Errors of Helm.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The program or the chart is not there.
    #[error("{0}")]
    Unavailable(NotRendered),
    /// The program cannot be run.
    #[error("cannot run helm")]
    Failed(#[from] io::Error),
    /// Helm refuses the chart or its values.
    #[error("{0}")]
    Refused(String),
}

/// Downloads charts with the Secrets of their sources. `helm pull` takes a password only as an argument, which other
/// users of the machine can read.
pub trait Downloader: fmt::Debug + Send + Sync {
    /// Returns the exact version of a chart, and its archive.
    ///
    /// # Errors
    /// The cause, in one line without secrets.
    fn download(
        &self,
        repository: &Repository,
        graph: &Graph,
        remote: &Remote,
        secrets: &SecretRefs,
    ) -> Result<(String, Vec<u8>), String>;
}

/// The program `helm`, and the places of charts.
#[derive(Debug, Default)]
pub struct Helm {
    /// Folders with archives as `helm pull` names them.
    pub folders: Vec<PathBuf>,
    /// The folder for pulled charts, with one folder for each URL.
    pub cache: PathBuf,
    /// True if missing charts are fetched.
    pub may_pull: bool,
    /// Fetches the charts that `helm pull` cannot, if their sources refer to Secrets.
    pub downloader: Option<Box<dyn Downloader>>,
    /// The minor number of the Kubernetes version.
    pub kubernetes: Option<u32>,
    /// The patch number of the Kubernetes version.
    pub kubernetes_patch: u32,
    /// Output by input. Equal input gives equal output, also for charts with random passwords.
    printed: Mutex<HashMap<String, String>>,
    /// The archive or the refusal for each chart that was pulled.
    pulled: Mutex<BTreeMap<String, Result<PathBuf, String>>>,
}

impl Helm {
    /// Renders a chart for the repository at `root` to YAML. Missing dependencies are an error.
    ///
    /// # Errors
    /// If helm or the chart is not there, or helm refuses the chart or takes longer than a minute.
    pub fn template(
        &self,
        root: &Path,
        chart: &Chart,
        api_versions: &BTreeSet<String>,
    ) -> Result<String, Error> {
        let input = format!(
            "{:?}",
            (&chart.origin, &chart.name, &chart.namespace, &chart.values)
        );
        if let Some(printed) = locked(&self.printed).get(&input) {
            return Ok(printed.clone());
        }
        let path = self.path(root, &chart.origin)?;
        let folder = tempfile::Builder::new()
            .permissions(Permissions::from_mode(0o700))
            .tempdir()?;
        let mut command = Command::new("helm");
        command.args(["template", "--include-crds", "--skip-tests"]);
        command.args(
            api_versions
                .iter()
                .map(|version| format!("--api-versions={version}")),
        );
        command.args(
            self.kubernetes
                .map(|minor| format!("--kube-version=1.{minor}.{}", self.kubernetes_patch)),
        );
        if !chart.namespace.is_empty() {
            command.args(["--namespace", &chart.namespace]);
        }
        for (number, values) in chart.values.iter().enumerate() {
            let path = folder.path().join(format!("{number}.json"));
            fs::write(&path, values.to_string())?;
            command.arg("--values").arg(path);
        }
        let printed = run(command.args(["--", &chart.name]).arg(path))?;
        Ok(locked(&self.printed)
            .entry(input)
            .or_insert(printed)
            .clone())
    }

    /// The folder or the archive of a chart, which is pulled if necessary and allowed.
    pub(super) fn path(&self, root: &Path, origin: &Origin) -> Result<PathBuf, Error> {
        match origin {
            Origin::Here { path, .. } => Ok(root.join(path)),
            Origin::Remote(remote) => self.archive(remote),
        }
    }

    /// Fetches the missing charts of sources that refer to Secrets. The user's own logins come first.
    pub(super) fn pull_private(
        &self,
        repository: &Repository,
        clusters: &[Graph],
    ) -> io::Result<()> {
        let Some(downloader) = self.downloader.as_ref().filter(|_| self.may_pull) else {
            return Ok(());
        };
        let mut tried = BTreeSet::new();
        for graph in clusters {
            for release in graph.helm_releases() {
                if let Some((owner, spec)) = source_of(graph, release)
                    && let Some(secrets) = SecretRefs::of(owner, spec)
                    && let Some(Origin::Remote(remote)) = Origin::of(repository, graph, release)
                    && let Err(Error::Unavailable(NotRendered::NotPulled)) = self.archive(&remote)
                    && tried.insert((remote.address(), owner.node.at))
                {
                    let address = remote.address();
                    let outcome = match downloader.download(repository, graph, &remote, &secrets) {
                        Ok((version, archive)) => {
                            Ok(self.keep(&Remote { version, ..remote }, &archive)?)
                        }
                        Err(why) => Err(why),
                    };
                    locked(&self.pulled).insert(address, outcome);
                }
            }
        }
        Ok(())
    }

    /// Writes an archive to the cache, whole or not at all.
    fn keep(&self, remote: &Remote, archive: &[u8]) -> io::Result<PathBuf> {
        let cache = self.cache_of(remote);
        fs::create_dir_all(&cache)?;
        let path = cache.join(&remote.archives()[0]);
        nico_files::write_private(&path, archive)?;
        Ok(path)
    }

    fn cache_of(&self, remote: &Remote) -> PathBuf {
        self.cache.join(digest([&remote.url]))
    }

    /// The charts that could not be pulled, each with the cause.
    pub fn failed_pulls(&self) -> Vec<String> {
        let pulled = locked(&self.pulled);
        let failed = pulled.iter().filter_map(|(chart, outcome)| {
            Some(format!("cannot pull {chart}: {}", outcome.as_ref().err()?))
        });
        failed.collect()
    }

    fn archive(&self, remote: &Remote) -> Result<PathBuf, Error> {
        let cache = self.cache_of(remote);
        let folders = [&cache].into_iter().chain(&self.folders);
        let mut paths = folders.flat_map(|folder| remote.archives().map(|name| folder.join(name)));
        if let Some(path) = paths.find(|path| path.is_file()) {
            return Ok(path);
        }
        if !self.may_pull {
            return Err(Error::Unavailable(NotRendered::ChartElsewhere));
        }
        let chart = remote.address();
        let mut pulled = locked(&self.pulled);
        if !pulled.contains_key(&chart) {
            let outcome = match pull(remote, &cache) {
                Err(Error::Refused(why)) => Err(why),
                archive => Ok(archive?),
            };
            pulled.insert(chart.clone(), outcome);
        }
        pulled[&chart]
            .clone()
            .map_err(|_| Error::Unavailable(NotRendered::NotPulled))
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Fetches a chart into a folder, whole or not at all.
fn pull(remote: &Remote, cache: &Path) -> Result<PathBuf, Error> {
    fs::create_dir_all(cache)?;
    let folder = tempfile::tempdir_in(cache)?;
    let mut command = Command::new("helm");
    command
        .args(["pull", "--version", &remote.version, "--destination"])
        .arg(folder.path());
    command.args(remote.is_insecure.then_some("--plain-http"));
    if remote.url.starts_with("oci://") {
        command.arg(format!("{}/{}", remote.url, remote.name));
    } else {
        command.args(["--repo", &remote.url, "--", &remote.name]);
    }
    run(&mut command)?;
    let archive = fs::read_dir(folder.path())?.next();
    let archive = archive.ok_or_else(|| Error::Refused("helm wrote no archive".to_owned()))??;
    let path = cache.join(archive.file_name());
    fs::rename(archive.path(), &path)?;
    Ok(path)
}

/// Runs helm to its end, and returns its output.
fn run(command: &mut Command) -> Result<String, Error> {
    let runner = Runner::foreground()
        .timeout(DEADLINE)
        .max_output(MAX_OUTPUT_BYTES);
    let output = runner.output_blocking(command.env("HELM_NO_PLUGINS", "1"));
    let Output {
        status,
        stdout,
        stderr,
    } = output.map_err(|error| match error.kind() {
        ErrorKind::NotFound => Error::Unavailable(NotRendered::NoHelm),
        ErrorKind::TimedOut | ErrorKind::FileTooLarge => {
            Error::Refused(format!("helm was killed: {error}"))
        }
        _ => Error::Failed(error),
    })?;
    if status.success() {
        return String::from_utf8(stdout).map_err(|error| io::Error::other(error).into());
    }
    // Warnings come before the error, and advice after an empty line.
    let told = String::from_utf8_lossy(&stderr);
    let told = told
        .split_once("Error: ")
        .map_or(&*told, |(_, error)| error);
    let lines: Vec<_> = told
        .lines()
        .map(str::trim)
        .take_while(|line| !line.is_empty())
        .collect();
    Err(Error::Refused(if lines.is_empty() {
        format!("helm failed with {status} and printed no error")
    } else {
        lines.join(" ")
    }))
}
