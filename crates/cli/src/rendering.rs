//! Options for rendering the charts of HelmReleases.

use std::env;
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Args;
use nico_charts::Logins;
use nico_gitops::Settings;
use nico_gitops::render::helm::Helm;

use crate::output::Screen;
use crate::tree::canonical;

#[derive(Args)]
pub(crate) struct Charts {
    /// Render the Helm charts that are in the repository or a cache, using `helm` from the PATH.
    #[arg(long)]
    helm: bool,
    /// Directory with additional charts, as written by `helm pull`. Implies `--helm`.
    #[arg(long = "charts", value_name = "DIR")]
    folders: Vec<PathBuf>,
    /// Download missing charts from their registries to `~/.cache/nico/charts`. Implies `--helm`.
    #[arg(long)]
    pull: bool,
    /// With `--pull`, use the Secrets that sources name in `secretRef` and `certSecretRef`, decrypting them with
    /// your SOPS keys. Use this only on commits that you trust, because the credentials are sent to the URL of the
    /// source.
    #[arg(long, requires = "pull")]
    use_secrets: bool,
}

impl Charts {
    /// The renderer for the repository at `root`; none if nobody asked for one.
    pub(crate) fn helm(&self, root: &Path, settings: &Settings) -> anyhow::Result<Option<Helm>> {
        if !self.helm && !self.pull && self.folders.is_empty() {
            return Ok(None);
        }
        let folder = |variable| {
            env::var_os(variable)
                .filter(|path| !path.is_empty())
                .map(PathBuf::from)
        };
        let caches = folder("XDG_CACHE_HOME").or_else(|| Some(env::home_dir()?.join(".cache")));
        let caches =
            caches.context("cannot find a cache directory for charts; set XDG_CACHE_HOME")?;
        let of_helm = folder("HELM_CACHE_HOME").unwrap_or_else(|| caches.join("helm"));
        let mut helm = Helm::default();
        helm.folders = self
            .folders
            .iter()
            .map(|folder| canonical(folder))
            .collect::<Result<_, _>>()?;
        helm.folders
            .push(folder("HELM_REPOSITORY_CACHE").unwrap_or_else(|| of_helm.join("repository")));
        helm.cache = caches.join("nico/charts");
        helm.may_pull = self.pull;
        helm.downloader = Some(Box::new(Logins::new(root, self.use_secrets)));
        helm.kubernetes = settings.kubernetes;
        Ok(Some(helm))
    }
}

/// Says on standard error which charts could not be fetched, and why.
pub(crate) fn report_failed_pulls(helm: Option<&Helm>) {
    for failure in helm.into_iter().flat_map(Helm::failed_pulls) {
        Screen::remark(&failure);
    }
}
