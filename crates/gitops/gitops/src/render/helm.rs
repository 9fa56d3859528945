//! `helm template` and `helm pull`, with a timeout and a cache of charts.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fs::{self, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use nico_process::{Command, Runner};

use super::chart::digest;
use super::{Chart, NotRendered, Origin, Remote};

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

/// The program `helm`, and the places of charts.
#[derive(Debug, Default)]
pub struct Helm {
    /// Folders with archives as `helm pull` names them.
    pub folders: Vec<PathBuf>,
    /// The folder for pulled charts, with one folder for each URL.
    pub cache: PathBuf,
    /// True if missing charts are fetched.
    pub may_pull: bool,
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

    /// The charts that could not be pulled, each with the words of Helm.
    pub fn failed_pulls(&self) -> Vec<String> {
        let pulled = locked(&self.pulled);
        let failed = pulled.iter().filter_map(|(chart, outcome)| {
            Some(format!("cannot pull {chart}: {}", outcome.as_ref().err()?))
        });
        failed.collect()
    }

    fn archive(&self, remote: &Remote) -> Result<PathBuf, Error> {
        let cache = self.cache.join(digest([&remote.url]));
        let folders = [&cache].into_iter().chain(&self.folders);
        let mut paths = folders.flat_map(|folder| remote.archives().map(|name| folder.join(name)));
        if let Some(path) = paths.find(|path| path.is_file()) {
            return Ok(path);
        }
        if !self.may_pull {
            return Err(Error::Unavailable(NotRendered::ChartElsewhere));
        }
        let chart = format!("{}/{} {}", remote.url, remote.name, remote.version);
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
