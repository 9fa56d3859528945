//! Replaces the SSH key with which NICO logs in to machines.
//!
//! A run observes, plans one step and executes it, until the rotation is complete or the user has to act. Only the
//! keys are stored. The progress is found again by logging in, so a run can be interrupted at any point.
//!
//! - `plan`: the decisions; `scope`: the affected logins; `keyring`: the keys in the Secret
//! - `hosts`, `repository`, `deployments`: SSH, Git and the rollouts

mod deployments;
mod hosts;
mod keyring;
mod plan;
mod repository;
mod scope;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use futures::{StreamExt, stream};
use k8s_openapi::api::core::v1::Secret;
use kube::api::{ListParams, Patch, PatchParams};
use kube::{Api, ResourceExt};
use nico_api::{KubernetesCluster, Machine, NixosConfiguration};
use nico_runtime::causes::chain;
use nico_ssh::{ConnectError, Target};
use serde_json::{Value, json};

use super::Fleet;
use crate::edits;
use crate::error::Error;
use deployments::Deployments;
use keyring::{Key, Keyring};
use plan::{Host, HostState, Observed, RepositoryState, Rollout, Step};
use repository::Repository;
use scope::Login;

/// The number of hosts that are changed concurrently. OpenSSH drops connections to a jump host if more than ten are
/// logging in at once.
const CONCURRENCY: usize = 8;

/// The interval at which a rollout is checked.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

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
        let is_unknown = |skipped: &&String| own.iter().all(|login| login.name != **skipped);
        if let Some(unknown) = options.skip.iter().find(is_unknown) {
            return Err(refusal(format!(
                "--skip {unknown} names no host that uses it"
            )));
        }
        let members = Vec::from_iter(own.iter().filter(|it| it.depth == 0).map(|it| it.machine));
        let clusters = Api::<KubernetesCluster>::namespaced(client.clone(), namespace);
        let clusters = clusters.list(&all).await?.items;
        let configurations = Api::<NixosConfiguration>::namespaced(client.clone(), namespace);
        let configurations = configurations.list(&all).await?.items;
        let conflict = scope::exposing_cluster(&members, &clusters)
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

    /// Rotates the key as far as possible, and calls `report` with a line for each step.
    ///
    /// # Errors
    /// If a request to the management cluster fails, or the Secret is changed concurrently. Failures of hosts and of
    /// Git are part of the [`Outcome`].
    pub async fn run(mut self, report: impl Fn(&str)) -> Result<Outcome, Error> {
        if !self.keys.is_stored {
            self.secret = self.patch(&self.secret, self.keys.start()).await?;
            self.record("KeyRotationStarted", "started").await;
        }
        let mut secret = self.secret.clone();
        let logins = self.logins();
        let host = |login: &Login<'_>| Host {
            name: login.name.clone(),
            state: HostState::Unchecked,
            commit: None,
        };
        let mut observed = Observed {
            secret: self.keys.state(&secret),
            hosts: logins.iter().map(host).collect(),
            repository: self.repository_state().await?,
            rollout: Rollout::Idle,
            may_push: self.options.push,
            may_wait: !self.options.timeout.is_zero(),
        };
        let mut waiting_since = None;
        let deployments = self.observe_deployments(&logins, &mut observed).await?;
        loop {
            match (plan::next(&observed), &self.repository) {
                (Step::Authorize(positions), _) => {
                    self.visit(
                        &logins,
                        &positions,
                        &mut observed,
                        hosts::authorize,
                        &report,
                    )
                    .await;
                }
                (Step::Switch, _) => {
                    secret = self.patch(&secret, self.keys.switch()).await?;
                    observed.secret = self.keys.state(&secret);
                    report(&format!(
                        "Secret {}: switched to the new key",
                        secret.name_any()
                    ));
                }
                (Step::Revoke(positions), _) => {
                    self.visit(&logins, &positions, &mut observed, hosts::revoke, &report)
                        .await;
                    // A rollout that has started meanwhile may still undo what the check has found.
                    let mut latest = observed.clone();
                    self.observe_deployments(&logins, &mut latest).await?;
                    if let Rollout::Running(_) = latest.rollout {
                        observed.rollout = latest.rollout;
                    }
                }
                (Step::Commit(files), Some(repository)) => {
                    let committed = repository.commit(&files, &self.keys).await;
                    self.after_git("commit", committed, &mut observed, &report)
                        .await?;
                }
                (Step::Push, Some(repository)) => {
                    if self
                        .after_git("push", repository.push().await, &mut observed, &report)
                        .await?
                    {
                        deployments.fetch_now(self.fleet).await?;
                    }
                }
                (Step::Commit(_) | Step::Push, None) => {
                    observed.repository = RepositoryState::Absent
                }
                (Step::Wait, _) => {
                    let since = *waiting_since.get_or_insert_with(Instant::now);
                    self.wait(&logins, &mut observed, since, &report).await?;
                    for host in &mut observed.hosts {
                        host.state = HostState::Unchecked;
                    }
                }
                (Step::Finish, _) => {
                    self.patch(&secret, Keyring::finish()).await?;
                    self.record("KeyRotated", "completed").await;
                    return Ok(Outcome::Complete(logins.len()));
                }
                (Step::Stop(tasks), _) => return Ok(Outcome::Incomplete(tasks)),
            }
        }
    }

    /// Returns the logins that use the Secret and are not skipped.
    fn logins(&self) -> Vec<Login<'_>> {
        let mut logins = scope::logins(&self.machines, &self.fleet.namespace);
        let name = self.secret.name_any();
        logins.retain(|login| login.secret == name && !self.options.skip.contains(&login.name));
        logins
    }

    /// Runs `step` on the hosts at `positions`, and stores their new states.
    async fn visit(
        &self,
        logins: &[Login<'_>],
        positions: &[usize],
        observed: &mut Observed,
        step: impl AsyncFn(&Target, &Keyring) -> Result<HostState, ConnectError>,
        report: &impl Fn(&str),
    ) {
        let visit = async |login: &Login<'_>| {
            let target = self.fleet.access.target(login.machine).await?;
            let hops = std::iter::successors(Some(&target), |it| it.jump.as_deref());
            step(
                hops.take(login.depth + 1).last().unwrap_or(&target),
                &self.keys,
            )
            .await
        };
        let visits = stream::iter(positions).map(async |&it| (it, visit(&logins[it]).await));
        let mut visits = std::pin::pin!(visits.buffered(CONCURRENCY));
        while let Some((position, state)) = visits.next().await {
            let host = &mut observed.hosts[position];
            host.state = state.unwrap_or_else(|error| HostState::Unreachable(chain(&error)));
            report(&format!("{}: {}", host.name, host.state.summary()));
        }
    }

    /// Updates the state of the repository after the Git command `verb`, and returns whether it had an effect.
    async fn after_git(
        &self,
        verb: &str,
        result: Result<(), Error>,
        observed: &mut Observed,
        report: &impl Fn(&str),
    ) -> Result<bool, Error> {
        let state = self.repository_state().await?;
        let cause = match result {
            Ok(()) if state != observed.repository => {
                observed.repository = state;
                report(&format!("git {verb}: done"));
                return Ok(true);
            }
            Ok(()) => format!("`git {verb}` had no effect; {verb} it yourself"),
            Err(error) => chain(&error),
        };
        observed.repository =
            RepositoryState::Blocked(format!("cannot {verb} the new key: {cause}"));
        Ok(false)
    }

    /// Waits until a rollout has ended, a host has got another commit, or the timeout has passed.
    async fn wait(
        &self,
        logins: &[Login<'_>],
        observed: &mut Observed,
        since: Instant,
        report: &impl Fn(&str),
    ) -> Result<(), Error> {
        report("Waiting for the rollout. You can interrupt this command and run it again later.");
        let (hosts, mut last) = (observed.hosts.clone(), Rollout::Idle);
        loop {
            match &observed.rollout {
                Rollout::Running(progress) if observed.rollout != last => report(progress),
                Rollout::Running(_) => {}
                Rollout::Idle if last == Rollout::Idle && observed.hosts == hosts => {}
                Rollout::Idle | Rollout::Stopped(_) => return Ok(()),
            }
            if since.elapsed() >= self.options.timeout {
                observed.may_wait = false;
                return Ok(());
            }
            last = observed.rollout.clone();
            tokio::time::sleep(POLL_INTERVAL).await;
            self.observe_deployments(logins, observed).await?;
        }
    }

    async fn observe_deployments(
        &self,
        logins: &[Login<'_>],
        observed: &mut Observed,
    ) -> Result<Deployments, Error> {
        let machines = Vec::from_iter(
            logins
                .iter()
                .filter(|it| it.depth == 0)
                .map(|it| it.machine),
        );
        let deployments = Deployments::read(self.fleet, &machines).await?;
        for host in &mut observed.hosts {
            host.commit = deployments.commit_of(&host.name);
        }
        observed.rollout = deployments.rollout(match &observed.repository {
            RepositoryState::Published { head } => Some(head),
            _ => None,
        });
        Ok(deployments)
    }

    async fn repository_state(&self) -> Result<RepositoryState, Error> {
        match &self.repository {
            Some(repository) => repository.state(&self.keys).await,
            None => Ok(RepositoryState::Absent),
        }
    }

    /// Patches the Secret, provided that it is still the version `known`.
    async fn patch(&self, known: &Secret, mut patch: Value) -> Result<Secret, Error> {
        patch["metadata"]["resourceVersion"] = json!(known.resource_version());
        let api = Api::<Secret>::namespaced(self.fleet.client.clone(), &self.fleet.namespace);
        let parameters = PatchParams {
            field_manager: edits::post_params().field_manager,
            ..PatchParams::default()
        };
        let name = known.name_any();
        match api.patch(&name, &parameters, &Patch::Merge(patch)).await {
            Err(kube::Error::Api(status)) if status.code == 409 => Err(Error::Refused(format!(
                "cannot update Secret {name}: it was changed during the rotation; run this command again"
            ))),
            patched => Ok(patched?),
        }
    }

    async fn record(&self, reason: &'static str, verb: &str) {
        let note = format!(
            "{verb} the rotation to the SSH key {}",
            self.keys.new.fingerprint()
        );
        edits::record(&self.fleet.events, &self.secret, reason, note).await;
    }
}
