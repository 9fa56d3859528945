//! `nico gitops build` and `nico gitops check` against kustomize. Each time is that of whole processes.

use std::env;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use nico_bench::table::{Against, Table};
use nico_gitops::{disk, kustomize};

/// The part of kustomize's time for all directories that a check may take.
const CHECK_LIMIT: f64 = 0.05;

/// The installed kustomize.
pub(crate) struct Kustomize {
    program: &'static str,
    verb: &'static str,
    runs: usize,
}

impl Kustomize {
    /// Finds `kustomize`, or else `kubectl`, which contains it and starts more slowly.
    pub(crate) fn find(runs: usize) -> Option<Self> {
        let path = env::var_os("PATH")?;
        let is_installed = |name| env::split_paths(&path).any(|it| it.join(name).is_file());
        let mut forms = [("kustomize", "build"), ("kubectl", "kustomize")].into_iter();
        let (program, verb) = forms.find(|(program, _)| is_installed(*program))?;
        Some(Self {
            program,
            verb,
            runs,
        })
    }

    /// Compares the build of one directory.
    pub(crate) fn compare_build(&self, root: &Path, folder: &str, table: &mut Table) -> Result<()> {
        let mut own = Command::new(env::current_exe()?);
        own.arg("--measure").arg(root).args(["--build", folder]);
        let time = self.median(&mut own)?.context("the build failed")?;
        let peer = self.time(&root.join(folder))?.context("kustomize failed")?;
        let peer = Against::Peer(self.program, peer);
        table.add("fleet: build of one directory", time, "ms", peer);
        Ok(())
    }

    /// Compares a check with the builds of all directories that kustomize can build without a network.
    pub(crate) fn compare_check(&self, root: &Path, table: &mut Table) -> Result<()> {
        let repository = disk::load(root)?;
        let builds = kustomize::Builds::new(&repository);
        let (mut folders, mut peer) = (0, 0.0);
        for folder in kustomize::folders(&repository) {
            if builds
                .folder(&folder)
                .is_some_and(|built| built.findings.is_empty())
                && let Some(time) = self.time(&root.join(folder))?
            {
                folders += 1;
                peer += time;
            }
        }
        let name = crate::name_of(root);
        ensure!(folders > 0, "kustomize built no directory of {name}");
        let mut own = Command::new(env::current_exe()?);
        let time = self.median(own.arg("--measure").arg(root))?;
        let time = time.context("the check failed")?;
        let name = format!("{name}, {folders} directories: check");
        table.add(&name, time, "ms", Against::Peer(self.program, peer));
        let limit = Against::AtMost(100.0 * CHECK_LIMIT);
        table.add(name + ", of that time", 100.0 * time / peer, "%", limit);
        Ok(())
    }

    fn time(&self, folder: &Path) -> Result<Option<f64>> {
        let mut command = Command::new(self.program);
        command.args([self.verb, "--load-restrictor", "LoadRestrictionsNone"]);
        self.median(command.arg(folder))
    }

    /// The median time of a command in ms; none if it fails.
    fn median(&self, command: &mut Command) -> Result<Option<f64>> {
        command.stdout(Stdio::null()).stderr(Stdio::null());
        let mut times = Vec::new();
        for _ in 0..self.runs.max(1) {
            let started = Instant::now();
            if !command.status()?.success() {
                return Ok(None);
            }
            times.push(started.elapsed().as_secs_f64() * 1e3);
        }
        times.sort_by(f64::total_cmp);
        Ok(Some(times[times.len() / 2]))
    }
}
