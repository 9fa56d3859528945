//! Replaces the SSH key with which NICO logs in to machines.
//!
//! A run observes, plans one step and executes it, until the rotation is complete or the user has to act. Only the
//! keys are stored. The progress is found again by logging in, so a run can be interrupted at any point.
//!
//! - `plan`: the decisions; `scope`: the affected logins; `keyring`: the keys in the Secret
//! - `execute`: the loop; `hosts`, `repository`, `deployments`: SSH, Git and the rollouts

mod deployments;
mod execute;
mod hosts;
mod keyring;
mod plan;
mod repository;
mod scope;

use std::path::{Path, PathBuf};
use std::time::Duration;

use k8s_openapi::api::core::v1::Secret;
use kube::api::ListParams;
use kube::{Api, ResourceExt};
use nico_api::{GitSync, KubernetesCluster, Machine, NixosConfiguration};

use super::{Fleet, KEY_SECRET};
use crate::error::Error;
use keyring::{Key, Keyring};
use plan::RepositoryState;
use repository::Repository;
use scope::Login;

/// Settings of a run.
pub struct Options {
    /// The Secret with the key. If `None`, it is the one that the Machines use.
    pub secret: Option<String>,
    /// The new private key. If `None`, one is generated.
    pub new_key: Option<String>,
    /// A directory in a clone of the flake's repository. If `None`, the current directory is tried.
    pub repository: Option<PathBuf>,
    /// Whether the commit with the new key is pushed.
    pub push: bool,
    /// The maximum time to wait for rollouts.
    pub timeout: Duration,
    /// The hosts that are neither changed nor checked.
    pub skip: Vec<String>,
}

/// The result of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// This number of hosts accept the new key and reject the old ones.
    Complete(usize),
    /// These tasks remain. Another run continues the rotation.
    Incomplete(Vec<String>),
}

/// A rotation that is ready to start or to continue.
pub struct Rotation<'a> {
    fleet: &'a Fleet,
    options: &'a Options,
    secret: Secret,
    keys: Keyring,
    machines: Vec<Machine>,
    repository: Option<Repository>,
}

impl<'a> Rotation<'a> {
    /// Checks that the key can be rotated. Changes nothing.
    ///
    /// # Errors
    /// If the Secret is unusable, or the rotation would expose the new key or break another user of the old one.
    pub async fn prepare(fleet: &'a Fleet, options: &'a Options) -> Result<Self, Error> {
        let (client, namespace, all) = (&fleet.client, &fleet.namespace, ListParams::default());
        let machines = match Api::<Machine>::all(client.clone()).list(&all).await {
            Err(kube::Error::Api(status)) if status.code == 403 => {
                fleet.machines().list(&all).await?
            }
            listed => listed?,
        };
        let machines = machines.items;
        let logins = scope::logins(&machines, namespace);
        let name = match &options.secret {
            Some(name) => name.as_str(),
            None => scope::default_secret(&logins).map_err(|names| {
                Error::Refused(format!(
                    "the machines use several Secrets ({}); choose one with --secret",
                    names.join(", ")
                ))
            })?,
        };
        let refusal = |cause: String| {
            Error::Refused(format!(
                "cannot rotate the key in Secret {namespace}/{name}: {cause}"
            ))
        };
        let secrets = Api::<Secret>::namespaced(client.clone(), namespace);
        let secrets = secrets.list(&all).await?.items;
        let secret = secrets.iter().find(|secret| secret.name_any() == name);
        let secret = secret
            .ok_or_else(|| refusal("it does not exist".to_owned()))?
            .clone();
        let given = options.new_key.as_deref().map(Key::parse).transpose();
        let given = given.map_err(|error| refusal(format!("invalid --new-key: {error}")))?;
        let keys = Keyring::of(&secret, given).map_err(refusal)?;

        let own = Vec::from_iter(logins.iter().filter(|login| login.secret == name));
        if own.is_empty() && name != KEY_SECRET {
            return Err(refusal("no Machine uses it".to_owned()));
        }
        let is_unknown = |skipped: &&String| own.iter().all(|login| login.name != **skipped);
        if let Some(unknown) = options.skip.iter().find(is_unknown) {
            return Err(refusal(format!(
                "--skip {unknown} names no host that uses it"
            )));
        }
        let clusters = Api::<KubernetesCluster>::namespaced(client.clone(), namespace);
        let clusters = clusters.list(&all).await?.items;
        let configurations = Api::<NixosConfiguration>::namespaced(client.clone(), namespace);
        let configurations = configurations.list(&all).await?.items;
        let syncs = Api::<GitSync>::namespaced(client.clone(), namespace);
        let syncs = match syncs.list(&all).await {
            // Only the NICO server has this resource.
            Err(kube::Error::Api(status)) if [403, 404].contains(&status.code) => Vec::new(),
            listed => listed?.items,
        };
        let conflict = scope::git_user(name, &clusters, &configurations, &syncs)
            .or_else(|| scope::exposing_file(name, &configurations))
            .or_else(|| scope::ambiguous_file(name, &configurations))
            .or_else(|| scope::duplicate_key(name, &keys.old, &logins, &secrets));
        if let Some(cause) = conflict {
            return Err(refusal(cause));
        }
        let repository = match &options.repository {
            Some(directory) => Some(Repository::open(directory).await?),
            None => Repository::open(Path::new(".")).await.ok(),
        };
        Ok(Self {
            fleet,
            options,
            secret,
            keys,
            machines,
            repository,
        })
    }

    /// Returns whether an earlier run has started this rotation.
    pub fn is_resumed(&self) -> bool {
        self.keys.is_stored
    }

    /// Returns the new public key, as in `authorized_keys`.
    pub fn public_key(&self) -> String {
        self.keys.new.public()
    }

    /// Describes what [`Self::run`] is going to change.
    ///
    /// # Errors
    /// If the repository cannot be read.
    pub async fn describe(&self) -> Result<String, Error> {
        let names = Vec::from_iter(self.logins().into_iter().map(|login| login.name));
        let old = Vec::from_iter(self.keys.old.iter().map(Key::fingerprint));
        let commit = match (self.repository_state().await?, &self.repository) {
            (RepositoryState::Outdated(files), Some(repository)) => format!(
                "commit {} in {}{}",
                files.join(", "),
                repository.root().display(),
                if self.options.push {
                    ", and push, which starts a rollout"
                } else {
                    ""
                }
            ),
            (RepositoryState::Absent, _) => {
                "no repository with the old key found; use --repository if your flake declares it"
                    .to_owned()
            }
            _ => "the new key is committed".to_owned(),
        };
        Ok(format!(
            "Secret:  {}/{}\nRevoke:  {}\nHosts:   {}\nGit:     {commit}",
            self.fleet.namespace,
            self.secret.name_any(),
            old.join(", "),
            if names.is_empty() {
                "none".to_owned()
            } else {
                names.join(", ")
            },
        ))
    }

    /// Returns the logins that use the Secret and are not skipped.
    fn logins(&self) -> Vec<Login<'_>> {
        let mut logins = scope::logins(&self.machines, &self.fleet.namespace);
        let name = self.secret.name_any();
        logins.retain(|login| login.secret == name && !self.options.skip.contains(&login.name));
        logins
    }

    async fn repository_state(&self) -> Result<RepositoryState, Error> {
        match &self.repository {
            Some(repository) => repository.state(&self.keys).await,
            None => Ok(RepositoryState::Absent),
        }
    }
}
