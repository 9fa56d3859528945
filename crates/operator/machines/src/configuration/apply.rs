//! Runs one attempt to apply a configuration to a host. Each step is written to the status before
//! it starts.
//!
//! The operator can be killed during any step. If the attempt had reached activation, the next
//! process reads the result from the host. Otherwise it restarts from the first step, which is
//! cheap because fetches, evaluations, builds and copies are cached. A host activates each attempt
//! at most once.

mod activating;
mod bootability;
mod building;
mod confirming;
mod copying;
mod disk_key;
mod evaluating;
mod installing;
mod locking;
mod lockout;
pub(super) mod logs;
mod own_host;
mod reporting;
pub(super) mod reset;
mod secrets;
mod sessions;
mod space;

use kube::core::PartialObjectMeta;
use kube::runtime::wait::await_condition;
use kube::{Api, ResourceExt};
use nico_api::NixosConfiguration;
use nico_api::labels::{
    CONFIGURATION_CONTROLLER, FORCE_REMOVE, PAUSED, REMOVAL_APPROVED, RESTORED,
};
use nico_api::names::StorePath;
use nico_api::nixos_configuration::{Reboot, StagedSystem, Step};
use nico_api::node_change::NodeChange;
use nico_clock as clock;
use nico_process::Redactor;
use nico_runtime::category::{Categorized, Category};
use nico_runtime::causes::chain;
use nico_runtime::events::{Event, EventKind};
use nico_runtime::status;
use tokio::sync::OwnedSemaphorePermit;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::controller::Reconciler;
use super::desired::{Purpose, attempt_name};
use super::execute::verify_owner;
use super::host_errors;
use super::install::Installation;
use super::plan::{Apply, lacks_permit};
use super::progress::{Applied, Failure, Progress, Refusal};
use super::step_error::StepError;
use crate::claim;
use crate::host_lock::HostLock;
use crate::nix::ProgressSender;
use crate::nix::host::Cause;

/// Retries stop after this many rollbacks, until the commit, the spec or a Secret changes.
/// Each rollback may have left the host unreachable for the whole confirm timeout.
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
    /// Nothing was attempted, because the disk that made the last attempt fail is still full.
    #[error("waiting for disk space")]
    AwaitingSpace,
    /// The status could not be written.
    #[error("cannot update the status: {0}")]
    Api(#[from] kube::Error),
}

/// An attempt in progress.
struct Run<'a> {
    reconciler: &'a Reconciler,
    configuration: &'a NixosConfiguration,
    attempt: &'a Apply,
    progress: Progress,
    step: Step,
    redactor: Redactor,
    /// Receives progress messages from the current step.
    progress_sender: ProgressSender,
    /// The name of the attempt whose record is deleted from the host once the result is in the status.
    unacknowledged: Option<String>,
    /// Whether the host was confirmed without its host files, which wait for the next activation.
    has_deferred_files: bool,
    /// The `revCount` of the commit, if the flake uses it.
    revisions: Option<u64>,
    /// Canceled to abort the attempt before it changes the host.
    stop: CancellationToken,
    /// Blocks disruptive MachineOperations on the host until the attempt has finished.
    lock: Option<HostLock>,
    /// Keeps installations from starting while NICO's own host is changed.
    installation_slots: Option<OwnedSemaphorePermit>,
}

/// The state of a system after it was delivered to a host.
enum Delivery {
    /// The system is active, or its activation has started.
    Active(StorePath),
    /// The system is staged and has not been activated.
    Staged(StagedSystem),
    /// The activation has to wait for the machine's turn in its cluster, for this reason.
    Refused(Refusal),
}

/// Runs an attempt.
///
/// # Errors
/// [`ApplyError`].
pub(super) async fn apply(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    attempt: &Apply,
) -> Result<(), ApplyError> {
    let mut run = Run::new(reconciler, configuration, attempt);
    run.progress.start(
        &attempt.desired,
        attempt.started_at,
        attempt.failures,
        clock::now(),
    );
    if run.is_disk_still_full().await {
        return Err(ApplyError::AwaitingSpace);
    }
    let _watch = (!attempt.only_records()).then(|| run.cancel_when_outdated());
    let can_be_resumed = run.installation() == Installation::Skip;
    let result = tokio::select! {
        // Without optimization, each caller has several copies of an unboxed future on the stack.
        result = Box::pin(run.steps()) => result,
        () = Box::pin(own_host::handover(reconciler)), if can_be_resumed => {
            Err(StepError::Interrupted("the operator is shutting down"))
        }
    };
    match result {
        Ok(()) => Ok(()),
        Err(StepError::Interrupted(reason)) => Err(ApplyError::Interrupted(reason)),
        Err(StepError::Api(error)) => Err(ApplyError::Api(error)),
        Err(error) => {
            let error = run.explain_full_operator_disk(error).await;
            Err(run.fail(&error).await?)
        }
    }
}

impl<'a> Run<'a> {
    fn new(
        reconciler: &'a Reconciler,
        configuration: &'a NixosConfiguration,
        attempt: &'a Apply,
    ) -> Self {
        Self {
            reconciler,
            configuration,
            attempt,
            progress: attempt.progress.clone(),
            step: Step::Source,
            progress_sender: ProgressSender::default(),
            unacknowledged: None,
            has_deferred_files: false,
            revisions: None,
            lock: None,
            installation_slots: None,
            stop: reconciler.context.shutdown.child_token(),
            redactor: attempt.desired.files.redactor.clone(),
        }
    }

    async fn steps(&mut self) -> Result<(), StepError> {
        if self.attempt.only_records() {
            return self.record_commit().await;
        }
        self.end_lockout().await;
        let system = match self.resumed_system().await {
            Some(system) => system,
            None => match Box::pin(self.deliver()).await? {
                Delivery::Active(system) => system,
                Delivery::Staged(staged) => {
                    if self.is_restored() {
                        self.progress
                            .record_running_system(self.inspect_host().await?.current);
                    }
                    let record = NodeChange::of(self.configuration);
                    if record.changing_since.is_none() {
                        self.progress.keep_as_previous(record.superseded.as_deref());
                    }
                    self.progress.stage(staged, clock::now());
                    return Ok(self.write().await?);
                }
                Delivery::Refused(why) => {
                    self.progress.refuse(&why, clock::now());
                    return Ok(self.write().await?);
                }
            },
        };
        self.enter(Step::Confirm).await?;
        let applied = self.confirm(&system).await?;

        self.enter(Step::Record).await?;
        self.record(&applied).await?;
        if let Some(attempt) = self.unacknowledged.take() {
            self.acknowledge(&attempt).await;
        }
        Ok(())
    }

    /// Returns whether the object was restored from a backup and its status does not yet say which
    /// system the host runs.
    fn is_restored(&self) -> bool {
        let annotations = self.configuration.annotations();
        annotations.contains_key(RESTORED) && self.progress.status().system_path.is_none()
    }

    /// Returns the system that this attempt activated, or started to activate, before the operator
    /// restarted. The host may still be waiting for the confirmation.
    async fn resumed_system(&self) -> Option<StorePath> {
        if self.attempt.resumed_from < Some(Step::Activate) {
            return None;
        }
        let state = self.inspect_host().await.ok()?;
        let record = state.record.filter(|it| it.attempt == self.name())?;
        Some(record.system)
    }

    /// Builds the system and copies it to the host, then activates it unless `spec.hold` is set.
    async fn deliver(&mut self) -> Result<Delivery, StepError> {
        let installation = self.installation();
        let (built, workspace) = self.obtain(&installation).await?;
        if self.attempt.desired.request.hold {
            self.enter(Step::Copy).await?;
            self.refuse_failed_trial(&built.system).await?;
            let staged = Box::pin(self.stage(&built, &workspace));
            return Ok(Delivery::Staged(self.cancellable(staged).await?));
        }
        self.lock = Some(self.lock_host().await?);
        if self.attempt.is_restricted() {
            self.end_lockout_or_fail().await?;
            let session = self.connect().await?;
            let host = self
                .compare_token(&session, self.inspect(&session).await?)
                .await?;
            self.keep(session);
            if let Some(why) = self.attempt.refusal(&host, &built.system) {
                return Ok(Delivery::Refused(why));
            }
        }
        if self.attempt.only_verifies() {
            return Ok(Delivery::Active(built.system));
        }
        if installation != Installation::Skip {
            self.enter(Step::Install).await?;
            self.install(&installation, &built, &workspace).await?;
        }
        // An earlier attempt may have installed an older system.
        if let (Installation::Verify { .. }, Some(derivation)) = (&installation, &built.deferred) {
            self.cancellable(self.build_on_host(derivation, &workspace))
                .await?;
        }
        // The installer does not deliver host files, so they need a separate activation.
        let has_files = !self.attempt.desired.files.host.is_empty();
        if installation != Installation::Start || has_files {
            self.enter(Step::Copy).await?;
            self.end_lockout_or_fail().await?;
            if let Some(copied) = self.copy(&built, &workspace).await? {
                if self.attempt.desired.request.purpose == Purpose::Remove {
                    let (machine, session) = (&self.attempt.machine, &copied.session);
                    verify_owner(self.reconciler, self.configuration, machine, session).await?;
                }
                Box::pin(self.prepare_own_host()).await?;
                // A host that has just been installed is already in the middle of its disruption.
                if installation != Installation::Start {
                    self.check_permit().await?;
                }
                self.enter(Step::Activate).await?;
                if copied.is_booting {
                    self.progress.booting(clock::now());
                    self.write().await?;
                }
                self.activate(copied, &built.system).await?;
            }
        }
        Ok(Delivery::Active(built.system))
    }

    /// Suspends the attempt unless the host may be disrupted now. The object is read again, because the
    /// cluster renews the permit during a long build.
    async fn check_permit(&mut self) -> Result<(), StepError> {
        if !lacks_permit(self.configuration, clock::now()) {
            return Ok(());
        }
        let namespace = self.configuration.namespace().unwrap_or_default();
        let api: Api<NixosConfiguration> =
            Api::namespaced(self.reconciler.context.client.clone(), &namespace);
        let current = api.get(&self.configuration.name_any()).await?;
        if current.spec == self.configuration.spec && !lacks_permit(&current, clock::now()) {
            return Ok(());
        }
        self.progress.await_permit(clock::now());
        self.write().await?;
        Err(StepError::Interrupted("the permit has expired"))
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
        StepError::Interrupted(if self.reconciler.context.shutdown.is_cancelled() {
            "the operator is shutting down"
        } else {
            "the NixosConfiguration was modified"
        })
    }

    /// Records in the status that a step starts. If the attempt was canceled, returns an error instead,
    /// except for the steps after activation, which always run.
    async fn enter(&mut self, step: Step) -> Result<(), StepError> {
        if step <= Step::Activate && self.stop.is_cancelled() {
            return Err(self.interrupted());
        }
        self.step = step;
        self.progress.enter(step, clock::now());
        if !self.is_quiet() {
            self.write().await?;
        }
        Ok(())
    }

    /// Cancels an attempt other than a removal when the spec changes, or when the object is paused, deleted or
    /// replaced. A deletion increases the generation. The watch runs until the handle is dropped.
    fn cancel_when_outdated(&self) -> AbortOnDropHandle<()> {
        let client = self.reconciler.context.client.clone();
        let namespace = self.configuration.namespace().unwrap_or_default();
        let name = self.configuration.name_any();
        let generation = self.configuration.metadata.generation;
        let uid = self.configuration.uid();
        let is_install = self.attempt.desired.request.purpose == Purpose::Install;
        let can_be_paused = self.attempt.can_be_paused;
        let stop = self.stop.clone();
        AbortOnDropHandle::new(tokio::spawn(async move {
            let api: Api<PartialObjectMeta<NixosConfiguration>> =
                Api::namespaced(client, &namespace);
            let is_out_of_date = |seen: Option<&PartialObjectMeta<NixosConfiguration>>| {
                seen.filter(|_| is_install).is_some_and(|seen| {
                    let annotation = |key| seen.annotations().get(key);
                    let may_be_removed = annotation(REMOVAL_APPROVED) == uid.as_ref()
                        || annotation(FORCE_REMOVE).is_some_and(|it| it == "true");
                    seen.metadata.generation > generation
                        || seen.metadata.uid != uid
                        || seen.metadata.deletion_timestamp.is_some() && may_be_removed
                        || can_be_paused && annotation(PAUSED).is_some()
                })
            };
            // If the watch fails, the attempt continues, and the next reconcile handles the change.
            if await_condition(api, &name, is_out_of_date).await.is_ok() {
                stop.cancel();
            }
        }))
    }

    /// Records the failure in the status and returns it.
    async fn fail(&mut self, error: &StepError) -> Result<ApplyError, kube::Error> {
        let reason = error.reason(self.step);
        let mut message = chain(error);
        if let Some(advice) = host_errors::advice(reason) {
            message = format!("{message}\n{advice}");
        }
        if let Some(advice) = self.note_lockout(error) {
            message = format!("{message}\n{advice}");
        }
        let is_rolled_back = matches!(error, StepError::RolledBack(_));
        let failure = Failure {
            reason,
            message: self.store_log(&message, error.log()).await,
            category: if self.is_permanent_failure(error) {
                Category::InvalidInput
            } else {
                error.category()
            },
            is_rolled_back,
        };
        let awaited = self.awaited_space(error).await;
        // A later attempt may find the fallback before it has reached that step. Staging keeps the report of the drift.
        if !self.attempt.desired.request.hold
            && matches!(error, StepError::RolledBack(it) if it.cause == Some(Cause::NotBooted))
        {
            self.progress.enter(Step::Confirm, clock::now());
        }
        self.progress.fail(&failure, clock::now());
        self.progress.await_space(awaited);
        if let StepError::RolledBack(record) = error {
            self.progress.add_failed_units(&record.lost);
            if record.cause == Some(Cause::Rebooted) {
                self.progress.note_reboot(Reboot::Unexpected);
            }
        }
        self.write().await?;
        // Delete the record only if the host runs its previous system. After any other failure, the
        // record must stay on the host so that the running system is not mistaken for a confirmed one.
        if let StepError::RolledBack(record) | StepError::NeedsReboot(record) = error {
            self.acknowledge(&record.attempt).await;
        }
        Ok(ApplyError::Failed(failure))
    }

    /// Returns whether a retry would only do harm: a boot has failed or was needed, the host has rolled back too often, or
    /// rollback is disabled and the desired system is running with failed units. A failure caused by
    /// the host itself, such as a full disk, is never permanent.
    fn is_permanent_failure(&self, error: &StepError) -> bool {
        let (record, is_exhausted) = match error {
            StepError::RolledBack(record) | StepError::NotActivated(record)
                if matches!(record.cause, Some(Cause::NotBooted | Cause::UnitsAfterBoot))
                    || record.leftovers.is_some() =>
            {
                return true;
            }
            StepError::RolledBack(record) => {
                (record, self.progress.rollbacks() + 1 >= MAX_ROLLBACKS)
            }
            StepError::NotActivated(record) => {
                let rollback_enabled = self.may_roll_back();
                (
                    record,
                    !rollback_enabled && matches!(record.cause, Some(Cause::Units | Cause::Script)),
                )
            }
            _ => return false,
        };
        is_exhausted && host_errors::classify(&record.output).is_none()
    }

    /// Records the system that the host runs. The Machine is updated first, so that its status is
    /// current by the time the configuration is Ready.
    async fn record(&mut self, applied: &Applied) -> Result<(), StepError> {
        let now = clock::now();
        if self.attempt.desired.request.purpose == Purpose::Install {
            let name = self.configuration.name_any();
            let commit = &self.attempt.desired.commit;
            let client = &self.reconciler.context.client;
            claim::record(client, &self.attempt.machine, &name, commit, now).await?;
        }
        self.progress.succeed(&self.attempt.desired, applied, now);
        if self.has_deferred_files {
            self.progress.defer_files();
        }
        self.write().await?;
        if let Some(note) = applied.remark.clone() {
            let event = Event {
                kind: EventKind::Warning,
                reason: "ActivationNotPerfect",
                action: "Apply",
                note,
            };
            let events = &self.reconciler.context.events;
            events.publish(self.configuration, event).await;
        }
        Ok(())
    }

    /// Records a commit that changes nothing on the host.
    async fn record_commit(&mut self) -> Result<(), StepError> {
        let (now, client, commit) = (
            clock::now(),
            &self.reconciler.context.client,
            &self.attempt.desired.commit,
        );
        claim::record(
            client,
            &self.attempt.machine,
            &self.configuration.name_any(),
            commit,
            now,
        )
        .await?;
        self.progress.record_commit(&self.attempt.desired, now);
        Ok(self.write().await?)
    }

    /// Whether only the steps that take long are written to the status. Each write makes the machine's cluster reconcile.
    fn is_quiet(&self) -> bool {
        self.attempt.desired.request.hold && self.attempt.is_restricted()
    }

    async fn write(&self) -> Result<(), kube::Error> {
        let client = &self.reconciler.context.client;
        let status = self.progress.status();
        status::write(client, CONFIGURATION_CONTROLLER, self.configuration, status).await?;
        Ok(())
    }

    fn name(&self) -> String {
        attempt_name(
            &self.configuration.uid().unwrap_or_default(),
            &self.attempt.desired.input_hash,
            self.attempt.started_at,
            self.attempt.failures,
        )
    }
}
