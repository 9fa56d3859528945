//! Runs one attempt to apply a configuration to a host. Each step is written to the status before
//! it starts.
//!
//! The operator can be killed during any step. If the attempt had reached activation, the next
//! process reads the result from the host. Otherwise it restarts from the first step, which is
//! cheap because fetches, evaluations, builds and copies are cached. A host activates each attempt
//! at most once.

mod activating;
mod building;
mod confirming;
mod copying;
mod installing;
mod locking;
mod reporting;
mod sessions;

use k8s_openapi::jiff::Timestamp;
use kube::core::PartialObjectMeta;
use kube::runtime::wait::await_condition;
use kube::{Api, ResourceExt};
use nico_api::NixosConfiguration;
use nico_api::labels::{CONFIGURATION_CONTROLLER, RESTORED};
use nico_api::names::StorePath;
use nico_api::nixos_configuration::{StagedSystem, Step};
use nico_runtime::category::{Categorized, Category};
use nico_runtime::causes::chain;
use nico_runtime::events::{Event, EventKind};
use nico_runtime::status;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::controller::World;
use super::install::Installation;
use super::plan::Apply;
use super::progress::{Applied, Failure, Progress};
use super::related;
use super::step_error::StepError;
use super::trouble;
use super::wanted::{Purpose, attempt_name};
use super::workspace::Workspace;
use crate::claim;
use crate::host_lock::HostLock;
use crate::nix::host::Cause;
use crate::nix::{Provenance, Tell, Tree};
use crate::program::Redactor;

/// Retries stop after this many rollbacks, until the input changes. Each rollback may have left the
/// host unreachable for the whole confirm timeout.
const MAX_ROLLBACKS: i64 = 3;

/// The ways in which an attempt can be unsuccessful.
#[derive(Debug, thiserror::Error)]
pub(super) enum ApplyError {
    /// A step failed, and the failure is recorded in the status.
    #[error("{}", .0.message)]
    Failed(Failure),
    /// The attempt was canceled between two steps. A later reconcile may resume it.
    #[error("the attempt was interrupted: {0}")]
    Interrupted(&'static str),
    /// The status could not be written.
    #[error("cannot update the status: {0}")]
    Api(#[from] kube::Error),
}

/// An attempt in progress.
struct Run<'a> {
    world: &'a World,
    configuration: &'a NixosConfiguration,
    attempt: &'a Apply,
    progress: Progress,
    step: Step,
    redactor: Redactor,
    /// Receives progress messages from the current step.
    tell: Tell,
    /// The attempt whose record on the host still has to be acknowledged.
    told: Option<String>,
    /// The `revCount` of the commit, if the flake uses it.
    revisions: Option<u64>,
    /// Canceled to abort the attempt before it changes the host.
    stop: CancellationToken,
    /// Blocks disruptive MachineOperations on the host until the attempt has finished.
    lock: Option<HostLock>,
}

/// The state of a system after it was delivered to a host.
enum Delivery {
    /// The system is active, or its activation has started.
    Active(StorePath),
    /// The system is staged and has not been activated.
    Staged(StagedSystem),
}

/// Runs an attempt.
///
/// # Errors
/// [`ApplyError`].
pub(super) async fn apply(
    world: &World,
    configuration: &NixosConfiguration,
    attempt: &Apply,
) -> Result<(), ApplyError> {
    let mut progress = attempt.progress.clone();
    progress.start(
        &attempt.wanted,
        attempt.started_at,
        attempt.failures,
        Timestamp::now(),
    );
    let mut run = Run {
        world,
        configuration,
        attempt,
        progress,
        step: Step::Source,
        tell: Tell::default(),
        told: None,
        revisions: None,
        lock: None,
        stop: world.context.shutdown.child_token(),
        redactor: attempt.wanted.files.redactor.clone(),
    };
    let _watch = run.stop_when_out_of_date();
    match run.steps().await {
        Ok(()) => Ok(()),
        Err(StepError::Interrupted(why)) => Err(ApplyError::Interrupted(why)),
        Err(StepError::Api(error)) => Err(ApplyError::Api(error)),
        Err(error) => Err(run.fail(&error).await?),
    }
}

impl Run<'_> {
    async fn steps(&mut self) -> Result<(), StepError> {
        let system = match self.left_on_the_host().await {
            Some(system) => system,
            None => match self.deliver().await? {
                Delivery::Active(system) => system,
                Delivery::Staged(staged) => {
                    if self.is_restored() {
                        self.progress.found(self.look().await?.current);
                    }
                    self.progress.stage(staged, Timestamp::now());
                    return Ok(self.write().await?);
                }
            },
        };
        self.enter(Step::Confirm).await?;
        let applied = self.confirm(&system).await?;

        self.enter(Step::Record).await?;
        self.record(&applied).await?;
        if let Some(attempt) = self.told.take() {
            self.acknowledge(&attempt).await;
        }
        Ok(())
    }

    /// Returns whether the object was restored from a backup and its status does not yet say which
    /// system the host runs.
    fn is_restored(&self) -> bool {
        let notes = self.configuration.annotations();
        notes.contains_key(RESTORED) && self.progress.status().system_path.is_none()
    }

    /// Returns the system that this attempt activated, or started to activate, before the operator
    /// restarted. The host may still be waiting for the confirmation.
    async fn left_on_the_host(&self) -> Option<StorePath> {
        if self.attempt.resumed_from < Some(Step::Activate) {
            return None;
        }
        let state = self.look().await.ok()?;
        let record = state.record.filter(|it| it.attempt == self.name())?;
        Some(record.system)
    }

    /// Builds the system and copies it to the host, then activates it unless `spec.hold` is set.
    async fn deliver(&mut self) -> Result<Delivery, StepError> {
        self.enter(Step::Source).await?;
        let export = self.cancellable(self.export()).await?;

        self.enter(Step::Files).await?;
        let workspace = self.cancellable(self.fill(export.path())).await?;
        self.revisions = export.revisions();
        drop(export);

        self.enter(Step::Evaluate).await?;
        let derivation = self.cancellable(self.evaluate(&workspace)).await?;

        self.enter(Step::Build).await?;
        let installation = self.installation();
        let build = self.build(&derivation, &installation, &workspace);
        let (system, on_host) = self.cancellable(build).await?;

        if self.attempt.wanted.request.hold {
            self.enter(Step::Copy).await?;
            let staged = self.stage(&system, on_host, &workspace);
            return Ok(Delivery::Staged(self.cancellable(staged).await?));
        }
        self.lock = Some(self.lock_host().await?);
        if installation != Installation::NotWanted {
            self.enter(Step::Install).await?;
            self.install(&installation, &workspace).await?;
        }
        // The installer does not deliver host files, so they need a separate activation.
        let has_files = !self.attempt.wanted.files.host.is_empty();
        if installation != Installation::Begin || has_files {
            self.progress
                .deliver(self.attempt.wanted.files.host_paths());
            self.enter(Step::Copy).await?;
            let copy = self.copy(&system, on_host, &workspace);
            if let Some(copied) = self.cancellable(copy).await? {
                self.enter(Step::Activate).await?;
                if copied.is_booting {
                    self.progress.booting(Timestamp::now());
                    self.write().await?;
                }
                self.activate(copied, &system).await?;
            }
        }
        Ok(Delivery::Active(system))
    }

    async fn export(&self) -> Result<std::sync::Arc<crate::git::Export>, StepError> {
        let wanted = &self.attempt.wanted;
        let mirrors = &self.world.observer.mirrors;
        let mirror = mirrors.get(&wanted.request.repository, &wanted.credentials)?;
        Ok(mirror.export(&wanted.commit).await?)
    }

    async fn fill(&self, export: &std::path::Path) -> Result<Workspace, StepError> {
        let wanted = &self.attempt.wanted;
        let directory = &wanted.request.directory;
        let files = wanted.files.files.clone();
        let workspaces = &self.world.workspaces;
        Ok(workspaces.create(export, directory, files).await?)
    }

    /// Identifies the source of the tree that is evaluated.
    fn provenance(&self) -> Provenance {
        self.attempt.wanted.provenance(self.revisions)
    }

    async fn evaluate(&self, workspace: &Workspace) -> Result<StorePath, StepError> {
        let request = &self.attempt.wanted.request;
        let (root, entry) = (workspace.tree(), workspace.path().join("entry"));
        let tree = Tree {
            root: &root,
            directory: &request.directory,
            entry: &entry,
            provenance: &self.provenance(),
        };
        let (nix, cached) = (&self.world.nix, self.world.store.state());
        let cached = cached.iter().filter_map(|object| object.0.as_ref().ok());
        let others = related::outputs(self.configuration, &self.attempt.wanted, cached);
        let machine = self.attempt.machine.name_any();
        let attribute = match request.purpose {
            Purpose::Install => request.attribute.clone(),
            Purpose::Remove => {
                nix.output_for_machine(&tree, &request.attribute, &machine, &self.redactor)
                    .await?
            }
        };
        Ok(nix
            .evaluate(&tree, &attribute, &others, &self.redactor)
            .await?)
    }

    /// Runs a step that can be canceled. Canceling kills its child processes.
    async fn cancellable<T>(
        &self,
        work: impl Future<Output = Result<T, StepError>>,
    ) -> Result<T, StepError> {
        tokio::select! {
            result = self.reporting(work) => result,
            () = self.stop.cancelled() => Err(self.interrupted()),
        }
    }

    fn interrupted(&self) -> StepError {
        StepError::Interrupted(if self.world.context.shutdown.is_cancelled() {
            "the operator is shutting down"
        } else {
            "the NixosConfiguration was modified"
        })
    }

    /// Records in the status that a step starts. Up to and including activation, a canceled attempt
    /// stops here instead.
    async fn enter(&mut self, step: Step) -> Result<(), StepError> {
        if step <= Step::Activate && self.stop.is_cancelled() {
            return Err(self.interrupted());
        }
        self.step = step;
        self.progress.enter(step, Timestamp::now());
        Ok(self.write().await?)
    }

    /// Cancels the attempt when the spec changes or, unless this is a removal, when the object is
    /// deleted. The watch runs until the handle is dropped.
    fn stop_when_out_of_date(&self) -> AbortOnDropHandle<()> {
        let client = self.world.context.client.clone();
        let namespace = self.configuration.namespace().unwrap_or_default();
        let name = self.configuration.name_any();
        let generation = self.configuration.metadata.generation;
        let is_install = self.attempt.wanted.request.purpose == Purpose::Install;
        let stop = self.stop.clone();
        AbortOnDropHandle::new(tokio::spawn(async move {
            let api: Api<PartialObjectMeta<NixosConfiguration>> =
                Api::namespaced(client, &namespace);
            let is_out_of_date = |seen: Option<&PartialObjectMeta<NixosConfiguration>>| {
                seen.is_some_and(|seen| {
                    let is_deleted = seen.metadata.deletion_timestamp.is_some();
                    seen.metadata.generation > generation && !is_deleted || is_deleted && is_install
                })
            };
            // If the watch fails, the next reconcile sees the change after the attempt.
            if await_condition(api, &name, is_out_of_date).await.is_ok() {
                stop.cancel();
            }
        }))
    }

    /// Records the failure in the status and returns it.
    async fn fail(&mut self, error: &StepError) -> Result<ApplyError, kube::Error> {
        let reason = error.reason(self.step);
        let mut message = chain(error);
        if let Some(advice) = trouble::advice(reason) {
            message = format!("{message}\n{advice}");
        }
        let is_rolled_back = matches!(error, StepError::RolledBack(_));
        let failure = Failure {
            reason,
            message: self.redactor.redact(&message),
            category: if self.is_hopeless(error) {
                Category::InvalidInput
            } else {
                error.category()
            },
            is_rolled_back,
        };
        self.progress.fail(&failure, Timestamp::now());
        self.write().await?;
        // A host that did not roll back keeps its record, so that its current system is not
        // mistaken for a confirmed one.
        if let StepError::RolledBack(record) | StepError::NeedsReboot(record) = error {
            self.acknowledge(&record.attempt).await;
        }
        Ok(ApplyError::Failed(failure))
    }

    /// Returns whether a retry would only do harm: either the host has rolled back too often, or
    /// rollback is disabled and the desired system is running with failed units.
    fn is_hopeless(&self, error: &StepError) -> bool {
        let (record, is_enough) = match error {
            StepError::RolledBack(record) => {
                (record, self.progress.rollbacks() + 1 >= MAX_ROLLBACKS)
            }
            StepError::NotActivated(record) => {
                let may_go_back = self.attempt.wanted.request.rollback;
                (record, !may_go_back && record.cause == Some(Cause::Units))
            }
            _ => return false,
        };
        is_enough && trouble::of_the_host(&record.said).is_none()
    }

    /// Records the system that the host runs. The Machine is updated first, so that its status is
    /// current by the time the configuration is Ready.
    async fn record(&mut self, applied: &Applied) -> Result<(), StepError> {
        let now = Timestamp::now();
        if self.attempt.wanted.request.purpose == Purpose::Install {
            let name = self.configuration.name_any();
            let commit = &self.attempt.wanted.commit;
            let client = &self.world.context.client;
            claim::record(client, &self.attempt.machine, &name, commit, now).await?;
        }
        self.progress.succeed(&self.attempt.wanted, applied, now);
        self.write().await?;
        if let Some(remark) = &applied.remark {
            let event = Event {
                kind: EventKind::Warning,
                reason: "ActivationNotPerfect",
                action: "Apply",
                note: remark.clone(),
            };
            let events = &self.world.context.events;
            events.publish(self.configuration, event).await;
        }
        Ok(())
    }

    async fn write(&self) -> Result<(), kube::Error> {
        let client = &self.world.context.client;
        let status = self.progress.status();
        status::apply(client, CONFIGURATION_CONTROLLER, self.configuration, status).await?;
        Ok(())
    }

    fn name(&self) -> String {
        attempt_name(
            &self.configuration.uid().unwrap_or_default(),
            &self.attempt.wanted.input_hash,
            self.attempt.started_at,
            self.attempt.failures,
        )
    }
}
