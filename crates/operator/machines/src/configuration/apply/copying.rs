//! Copies the system and the host files to a host before activation.

use kube::ResourceExt;
use nico_api::condition;
use nico_api::labels::ROLE;
use nico_api::names::StorePath;
use nico_api::nixos_configuration::StagedSystem;
use nico_api::nixos_configuration::conditions::ACTIVATED;
use nico_api::node_change::NodeChange;
use nico_api::node_change::health_check::Effect;
use nico_distribution::settings;
use nico_runtime::events::{Event, EventKind};
use nico_ssh::{ConnectError, Session};

use super::super::delivery;
use super::super::desired::attempts_prefix;
use super::super::workspace::Workspace;
use super::activating::check_record;
use super::building::Built;
use super::{Run, StepError};
use crate::configuration::full_disk::check_store;
use crate::nix::host::{self, Assessment, HostState, Record, RecordState};
use crate::nix::{Destination, Shipment};

/// The result of the copy step, which the activation needs.
pub(super) struct Copied {
    pub(super) session: Session,
    /// The name of the file set that is activated with the system.
    pub(super) files: Option<String>,
    /// Whether the host was still booting.
    pub(super) is_booting: bool,
}

impl Run<'_> {
    /// Copies the system to the host without activating it.
    pub(super) async fn stage(
        &self,
        built: &Built,
        workspace: &Workspace,
    ) -> Result<StagedSystem, StepError> {
        let (nix, system) = (&self.reconciler.nix, &built.system);
        let (unchanged, mut differences) = (self.attempt.changes_nothing(system), None);
        let (mut changes, mut restart) = (vec![], None);
        let mut kubernetes_version = nix.kubernetes_version(system, &self.redactor).await;
        if !unchanged {
            let session = self.connect().await?;
            let (shipment, host) = self.assess(built, &session).await?;
            self.copy_checked(built, shipment, &host, &session, workspace)
                .await?;
            differences = host::differences(&session, system).await;
            if let Some(role) = self.attempt.machine.label(ROLE) {
                let [old, new] = host::cluster::settings_of(&session, system).await?;
                restart = settings::restart(&old, &new);
                if kubernetes_version.is_none() {
                    kubernetes_version = host::kubernetes::version(&session, system).await?;
                }
                if role == "control-plane" {
                    changes = settings::changes(&old, &new);
                }
            }
            host::staged::record(&session, system, &built.boot).await;
            self.keep(session);
        }
        Ok(StagedSystem {
            unchanged,
            differences,
            settings: changes,
            startup_files: restart.map_or_default(|it| it.files),
            commit: self.attempt.desired.commit.to_string(),
            system_path: system.to_string(),
            configuration_hash: Some(self.attempt.desired.configuration_hash.clone()),
            kubernetes_version,
        })
    }

    /// Copies the system (unless it was built on the host) and the host files. Returns `None` if no
    /// activation is needed.
    pub(super) async fn copy(
        &mut self,
        built: &Built,
        workspace: &Workspace,
    ) -> Result<Option<Copied>, StepError> {
        let copy = self.copy_system(built, workspace);
        let Some((session, state)) = self.cancellable(copy).await? else {
            return Ok(None);
        };
        let desired = &self.attempt.desired.files;
        // Record the files only now, so that a host that refused the system counts as untouched.
        if !desired.host.is_empty() {
            self.progress.deliver(desired.host_paths());
            self.write().await?;
        }
        // If no files are desired, an empty set replaces the host's current files.
        let files = if desired.host.is_empty() && state.files.is_none() {
            None
        } else {
            let name = self.name();
            let deliver = delivery::deliver(&session, &name, &desired.host, &self.redactor);
            Some(self.cancellable(async { Ok(deliver.await?) }).await?)
        };
        Ok(Some(Copied {
            session,
            files,
            is_booting: state.is_booting,
        }))
    }

    /// Copies the system, and returns the session and the host's state. Returns `None` if no
    /// activation is needed.
    async fn copy_system(
        &self,
        built: &Built,
        workspace: &Workspace,
    ) -> Result<Option<(Session, HostState)>, StepError> {
        let session = self.connect().await?;
        let change = NodeChange::without_previous(self.configuration);
        if let Some(since) = change
            .changing_since
            .filter(|_| change.has(Effect::Restart) && change.failure.is_none())
        {
            host::cluster::request_restart(&session, &since.to_string()).await?;
        }
        let (shipment, host) = self.assess(built, &session).await?;
        let mut state = self.compare_token(&session, host.state).await?;
        if let Some(earlier) = state
            .record
            .as_ref()
            .filter(|it| self.is_from_earlier_attempt(it))
        {
            if !state.is_guarded && is_in_progress(earlier) {
                let (timeout, redactor) = (self.reconciler.settings.apply_timeout, &self.redactor);
                state = host::confirm(&session, &earlier.attempt, timeout, redactor).await?;
            }
            // Report the rollback of the earlier attempt before retrying.
            if let Some(undone) = state
                .record
                .as_ref()
                .filter(|it| self.is_from_earlier_attempt(it))
                && undone.state == RecordState::RolledBack
            {
                check_record(undone)?;
            }
        }
        // A host that has returned in an earlier system must not get the same one again.
        if state.awaited.is_some() && state.awaited != state.booted {
            state = self.check_boot(&built.system, state).await?;
        }
        let is_settled = |record: &Record| record.state == RecordState::Kept;
        if state.record.as_ref().is_none_or(is_settled)
            && self.runs_without_failure(&state, &built.system)
            && !state.has_outdated_token
            && (self.attempt.defers_files(&state)
                || self.has_files(&state)
                || self.has_equal_files(&session, &state).await?)
        {
            self.keep(session);
            return Ok(None);
        }
        let host = Assessment { state, ..host };
        self.copy_checked(built, shipment, &host, &session, workspace)
            .await?;
        Ok(Some((session, host.state)))
    }

    /// Reads all that the copy depends on. A system that is on the host needs no shipment.
    async fn assess<'a>(
        &'a self,
        built: &'a Built,
        session: &'a Session,
    ) -> Result<(Option<Shipment<'a>>, Assessment), StepError> {
        let reads_boot = self.checks_boot(built).await;
        let (shipment, mut host) = if built.is_on_host {
            (None, host::assess(session, reads_boot, (":", &[])).await?)
        } else {
            let base = self.progress.status().system_path.as_deref();
            let mut shipment = self
                .reconciler
                .nix
                .shipment(&built.system, base, session, &self.progress_sender)
                .await;
            let host = Box::pin(shipment.assess(reads_boot)).await?;
            (Some(shipment), host)
        };
        host.state = self.end_wait_for_login(host.state).await;
        Ok((shipment, host))
    }

    /// Copies the store paths of the system that are missing on the host. Fails if the system could
    /// not boot there, has the wrong role, or does not fit into the store or on the boot partition.
    async fn copy_checked(
        &self,
        built: &Built,
        shipment: Option<Shipment<'_>>,
        host: &Assessment,
        session: &Session,
        workspace: &Workspace,
    ) -> Result<(), StepError> {
        let system = &built.system;
        let changes_boot_default = self.changes_boot_default(system, &host.state);
        if changes_boot_default {
            self.check_bootable(built, host).await?;
        }
        if let Some(shipment) = shipment {
            if let Some(missing) = shipment.missing_bytes() {
                check_store(&host.space, missing)?;
            }
            let destination = Box::pin(self.destination(session, workspace));
            if let Some(note) = Box::pin(shipment.copy(destination, &self.redactor)).await? {
                let event = Event {
                    kind: EventKind::Warning,
                    reason: "BinaryCacheUnreachable",
                    action: "Copy",
                    note,
                };
                self.reconciler
                    .context
                    .events
                    .publish(self.configuration, event)
                    .await;
            }
        }
        if self.attempt.is_adopted_worker()
            && let Some(unit) = host::control_plane_unit(session, system).await?
        {
            return Err(StepError::WrongRole { unit });
        }
        if changes_boot_default {
            self.ensure_boot_space(session, system, &built.boot).await?;
        }
        Ok(())
    }

    /// Prepares the host as an SSH destination for Nix commands.
    pub(super) async fn destination(
        &self,
        session: &Session,
        workspace: &Workspace,
    ) -> Result<Destination, StepError> {
        let target = self.reconciler.access.target(&self.machine().await).await;
        let target = target.map_err(ConnectError::from)?;
        Ok(Destination::prepare(&target, session, workspace.path()).await?)
    }

    /// Returns whether the host already runs the system and has no recorded failure.
    fn runs_without_failure(&self, state: &HostState, system: &StorePath) -> bool {
        let has_failed = state.has_failed && state.current.as_ref() == Some(system);
        !has_failed && state.runs(system, self.attempt.desired.request.action)
    }

    /// Compares the content of the host's files with the desired one. The status cannot tell after a
    /// restore from a backup, or after a change to a file of the flake, such as `cluster.nix`.
    async fn has_equal_files(
        &self,
        session: &Session,
        state: &HostState,
    ) -> Result<bool, StepError> {
        let desired = &self.attempt.desired.files.host;
        let is_comparable = state.files.is_some() && !desired.is_empty();
        Ok(is_comparable && delivery::is_active(session, desired, &self.redactor).await?)
    }

    fn has_files(&self, state: &HostState) -> bool {
        let desired = &self.attempt.desired;
        let status = self.progress.status();
        // An attempt that started after the last confirmation may have delivered other files.
        let is_confirmed = condition::is_true(&status.conditions, ACTIVATED)
            && status.additional_files_hash.as_ref() == Some(&desired.files_hash);
        let attempt_prefix = delivery::set_of(&self.attempt_prefix());
        let needs_files = !desired.files.host.is_empty();
        has_desired_files(
            state.files.as_deref(),
            needs_files,
            is_confirmed,
            &attempt_prefix,
        )
    }

    /// Returns whether a record belongs to another attempt for the same desired state.
    pub(super) fn is_from_earlier_attempt(&self, record: &Record) -> bool {
        record.attempt.starts_with(&self.attempt_prefix()) && record.attempt != self.name()
    }

    /// Returns the name prefix shared by all attempts for this desired state.
    fn attempt_prefix(&self) -> String {
        let uid = self.configuration.uid().unwrap_or_default();
        attempts_prefix(&uid, &self.attempt.desired.input_hash)
    }
}

/// Returns whether the recorded activation is still in progress.
fn is_in_progress(record: &Record) -> bool {
    matches!(record.state, RecordState::InProgress | RecordState::Waiting)
}

/// Returns whether the host's active file set is the desired one. That is the case if the set was
/// confirmed, or if an attempt for the same desired state delivered it. The second case needs no
/// confirmation: if that attempt had been rolled back, its set would no longer be active.
fn has_desired_files(
    active_set: Option<&str>,
    needs_files: bool,
    is_confirmed: bool,
    attempt_prefix: &str,
) -> bool {
    match active_set {
        None => !needs_files,
        Some(set) => set.starts_with(attempt_prefix) || needs_files && is_confirmed,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_delivered_unless_the_desired_set_is_active() {
        let (of_this, of_another) = (Some("sets/uid.aaaa.7.0.x"), Some("sets/uid.bbbb.3.0.x"));
        for (active_set, needs_files, is_confirmed, expected) in [
            (None, false, false, true),
            (None, true, false, false),
            // The confirmed files were deleted from the host.
            (None, true, true, false),
            // The operator was killed after it delivered the set, before it updated the status.
            (of_this, true, false, true),
            (of_this, false, false, true),
            (of_another, true, true, true),
            (of_another, true, false, false),
            // Files that are no longer desired must be removed.
            (of_another, false, true, false),
        ] {
            let shows = has_desired_files(active_set, needs_files, is_confirmed, "sets/uid.aaaa.");
            let case = (active_set, needs_files, is_confirmed);
            assert_eq!(shows, expected, "{case:?}");
        }
    }
}
