//! Executes the steps of a rotation.

use std::time::{Duration, Instant};

use futures::{StreamExt, stream};
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt};
use nico_runtime::causes::chain;
use nico_ssh::{ConnectError, Target};
use serde_json::{Value, json};

use super::deployments::Deployments;
use super::keyring::Keyring;
use super::plan::{self, Host, HostState, Observed, RepositoryState, Rollout, Step};
use super::scope::Login;
use super::{Outcome, Rotation, hosts};
use crate::edits;
use crate::error::Error;

/// The number of hosts that are changed concurrently. OpenSSH drops connections to a jump host if more than ten are
/// logging in at once.
const CONCURRENCY: usize = 8;

/// The interval at which a rollout is checked.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

impl Rotation<'_> {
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
                    observed.repository = RepositoryState::Absent;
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
