//! Finds the repository of a Talos cluster, the credentials for its nodes, and its Kubernetes API.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::Args;
use nico_sops::Keys;
use nico_talos::kubernetes::{Access, Kubernetes};
use nico_talos::observe::Observer;
use nico_talos_api::{Address, Context, Credentials, Dialer};
use nico_talos_plan::{Goal, Request};
use nico_talos_repository as repository;
use nico_talos_repository::Repository;

use crate::connection::{self, Api};
use crate::talosconfig::Talosconfig;

/// A certificate that is made from the repository's secrets outlasts the longest rollout.
const LIFETIME: Duration = Duration::from_secs(7 * 24 * 3600);

#[derive(Args)]
pub(super) struct Source {
    /// The repository, or its talconfig.yaml or topf.yaml. Defaults to the repository that contains the current
    /// directory.
    #[arg(long, value_name = "DIR")]
    repository: Option<PathBuf>,
    /// Use this directory of rendered machine configurations, one per node, instead of a repository.
    #[arg(long, value_name = "DIR", conflicts_with = "repository")]
    rendered: Option<PathBuf>,
    #[command(flatten)]
    talosconfig: Talosconfig,
}

/// The way to the nodes, and the addresses that a talosconfig has.
pub(super) struct Login {
    pub(super) dialer: Dialer,
    pub(super) endpoints: Vec<Address>,
}

impl Source {
    pub(super) fn repository(&self) -> Result<Repository, repository::Error> {
        match (&self.rendered, &self.repository) {
            (Some(folder), _) => Repository::rendered(folder),
            (_, Some(folder)) => Repository::read(folder, &Keys::from_environment()),
            (None, None) => Repository::read(".", &Keys::from_environment()),
        }
    }

    /// For commands that do without a repository. One that is only found yields to a talosconfig.
    pub(super) fn optional_repository(&self) -> anyhow::Result<Option<Repository>> {
        let is_named = self.repository.is_some() || self.rendered.is_some();
        if !is_named && self.has_talosconfig() {
            return Ok(None);
        }
        match self.repository() {
            Err(repository::Error::NotFound(_)) if !is_named => Ok(None),
            read => Ok(Some(read?)),
        }
    }

    /// The talosconfig that was named, else the repository's own, else a certificate from its secrets,
    /// else talosctl's default.
    pub(super) fn login(&self, repository: Option<&Repository>) -> anyhow::Result<Login> {
        let repository = repository.filter(|_| !self.has_talosconfig());
        let own = repository.and_then(Repository::talosconfig);
        let context = match own.map(|file| Context::load(Some(&file), None)) {
            Some(Ok(context)) => context,
            own => match (repository.and_then(dialer_of), own) {
                (Some(dialer), _) => {
                    return Ok(Login {
                        dialer: dialer?,
                        endpoints: Vec::new(),
                    });
                }
                (None, Some(unusable)) => unusable?,
                (None, None) => self.talosconfig.load()?,
            },
        };
        Ok(Login {
            dialer: context.dialer(),
            endpoints: context.addresses(),
        })
    }

    /// The cluster, with the nodes of the request spelled as the repository does. `api` is `None` to
    /// do without Kubernetes.
    pub(super) async fn observer(
        &self,
        api: Option<&Api>,
        request: &mut Request,
    ) -> anyhow::Result<Observer> {
        let repository = self.repository()?;
        resolve_names(&repository, &mut request.nodes)?;
        for name in &mut request.accepted {
            *name = declared(&repository, name).unwrap_or_else(|| name.clone());
        }
        let Login { dialer, endpoints } = self.login(Some(&repository))?;
        let is_admin = dialer.is_admin();
        if !is_admin && request.goal != Goal::Plan {
            bail!("this command requires a talosconfig with the role os:admin");
        }
        let access = match api {
            None => Access::Skipped,
            Some(api) if api.is_named() => Access::Given(connection::client(api.config().await?)?),
            Some(_) if is_admin => through_talos(),
            Some(api) => match api.config().await.and_then(connection::client) {
                Ok(client) => Access::Given(client),
                Err(error) => Access::Missing(error.to_string()),
            },
        };
        let kubernetes = Kubernetes::new(access);
        let mut observer =
            Observer::new(repository, dialer, &endpoints, kubernetes, request.goal).await;
        observer.assume_running_versions().await?;
        Ok(observer)
    }

    pub(super) fn has_talosconfig(&self) -> bool {
        self.talosconfig.is_named()
            || std::env::var_os("TALOSCONFIG").is_some_and(|it| !it.is_empty())
    }
}

/// A dialer with a certificate from the repository's secrets, if it has those.
pub(crate) fn dialer_of(repository: &Repository) -> Option<anyhow::Result<Dialer>> {
    let authority = repository.secrets()?.os_ca();
    let (certificate, key) = (authority.certificate_pem(), authority.key_pem());
    let issued = Credentials::issue(certificate.as_bytes(), key.as_bytes(), LIFETIME);
    let issued = issued.context("cannot use the repository's secrets");
    Some(issued.map(Dialer::new))
}

/// The Kubernetes API, by the kubeconfig that Talos gives.
pub(crate) fn through_talos() -> Access {
    Access::ThroughTalos(|config| connection::client(config).map_err(|error| format!("{error:#}")))
}

/// Spells the nodes that a person has named as the repository does.
pub(super) fn resolve_names(repository: &Repository, typed: &mut [String]) -> anyhow::Result<()> {
    for name in typed {
        *name = declared(repository, name).with_context(|| {
            let names = Vec::from_iter(repository.nodes.iter().map(|it| it.name.as_str()));
            format!(
                "the repository has no node {name}; its nodes are {}",
                names.join(", ")
            )
        })?;
    }
    Ok(())
}

/// The name of the node that a person calls by its name, in any case, or by its address.
fn declared(repository: &Repository, typed: &str) -> Option<String> {
    let is_it = |node: &&repository::Node| {
        let mut names = node.addresses.iter().chain([&node.name]);
        names.any(|name| name.eq_ignore_ascii_case(typed))
    };
    repository
        .nodes
        .iter()
        .find(is_it)
        .map(|node| node.name.clone())
}
