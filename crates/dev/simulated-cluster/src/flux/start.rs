//! The start of the registry, the Git remote and the controllers.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::sync::Arc;

use nico_git_server::GitServer;
use serde_json::json;
use tempfile::TempDir;

use super::context::Context;
use super::git::REMOTE;
use super::programs::{Home, missing_programs, run};
use super::{charts, controllers};
use crate::api::Api;
use crate::background::Background;
use crate::workloads;
use nico_simulated_registry::Registry;

type Error = Box<dyn std::error::Error + Send + Sync>;

/// The shape of the stand-in.
#[derive(Clone)]
pub struct Options {
    /// The password of the user `git`, without which the remote is then neither read nor written.
    pub token: Option<String>,
    /// For an API server that simulates no workloads: gives them their status, and adds a Node if there
    /// is none. The stand-in for Talos does this itself.
    pub workloads: bool,
    /// Names and versions of the charts to serve: `cilium`, `flux-operator`, `flux-instance`.
    pub charts: Vec<(String, String)>,
}

impl Default for Options {
    /// An open remote, and the charts in the versions that `nico bootstrap` installs.
    fn default() -> Self {
        Self {
            token: None,
            workloads: false,
            charts: charts::pinned(),
        }
    }
}

/// The stand-in for Flux could not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// These programs are not installed.
    #[error("the simulated Flux needs git, flux, helm and sops; not in the PATH: {}", .0.join(", "))]
    Programs(Vec<&'static str>),
    /// The options name a chart that there is not.
    #[error("there is no chart {0:?}; choose cilium, flux-operator or flux-instance")]
    Chart(String),
    /// A folder, a server or a client could not be made.
    #[error("cannot start the simulated Flux")]
    Parts(#[from] Error),
}

/// A registry with charts, an empty Git remote, and Flux for a cluster as soon as it is installed there.
/// They run in a thread of their own, and end when this is dropped.
pub struct Flux {
    git_url: String,
    registry: Registry,
    _git: GitServer,
    // Before the folder, so that no program writes there any more when it is removed.
    _thread: Background,
    _home: TempDir,
}

impl Flux {
    /// Starts for the cluster of a kubeconfig, which is given as text.
    ///
    /// # Errors
    /// If a program is missing, or a chart is unknown.
    pub async fn start(kubeconfig: &str, options: Options) -> Result<Self, StartError> {
        let missing = missing_programs();
        if !missing.is_empty() {
            return Err(StartError::Programs(missing));
        }
        let mut charts = Vec::new();
        for (name, version) in &options.charts {
            charts
                .push(charts::chart(name, version).ok_or_else(|| StartError::Chart(name.clone()))?);
        }
        let mut folder = tempfile::Builder::new();
        let folder = folder
            .prefix("nico-flux-")
            .permissions(Permissions::from_mode(0o700));
        let folder = folder.tempdir().map_err(Error::from)?;
        let (home, kubeconfig) = (Home(folder.path().to_owned()), kubeconfig.to_owned());
        let started = Background::start(move || Box::pin(serve(home, kubeconfig, options))).await;
        let (served, thread) = started.map_err(Error::from)?;
        let (git_url, git, registry) = served?;
        for chart in &charts {
            registry.push(chart);
        }
        Ok(Self {
            git_url,
            registry,
            _git: git,
            _thread: thread,
            _home: folder,
        })
    }

    /// The URL of the remote, to push to and for Flux; its default branch is `main`.
    pub fn git_url(&self) -> &str {
        &self.git_url
    }

    /// The URL below which the charts are, as `oci://127.0.0.1:PORT/charts`. It speaks plain HTTP.
    pub fn mirror(&self) -> String {
        self.registry.oci_base_url()
    }
}

async fn serve(
    home: Home,
    kubeconfig: String,
    options: Options,
) -> Result<(String, GitServer, Registry), Error> {
    let api = Api::connect(&kubeconfig).await?;
    fs::write(home.0.join("kubeconfig"), kubeconfig)?;
    run(
        home.command(
            "git",
            &[
                "init",
                "--bare",
                "--template=",
                "--initial-branch=main",
                REMOTE,
            ],
        ),
        "",
    )
    .await?;
    let (remotes, repository) = REMOTE.split_once('/').unwrap_or_default();
    let login = options.token.as_deref().map(|token| ("git", token));
    let git = GitServer::start(&home.0.join(remotes), login).await?;
    let (git_url, registry) = (git.url(repository), Registry::start().await?);
    if options.workloads {
        if api.list("/api/v1/nodes").await?.is_empty() {
            let node = json!({"apiVersion": "v1", "kind": "Node",
                "metadata": {"name": "node-1", "labels": {"kubernetes.io/os": "linux"}},
                "status": {"conditions": [{"type": "Ready", "status": "True"}]}});
            api.create("/api/v1/nodes", &node).await?;
        }
        tokio::spawn(workloads::run(api.clone()));
    }
    tokio::spawn(controllers::run(Context {
        api,
        home,
        git_url: git_url.clone(),
        registry: registry.host(),
        wake: Arc::default(),
        alarm: None,
        attempts: BTreeMap::new(),
        kinds: BTreeMap::new(),
    }));
    Ok((git_url, git, registry))
}
