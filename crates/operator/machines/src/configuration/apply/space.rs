//! Checks disk space before a host is changed, and delays retries while a disk is full.

use k8s_openapi::jiff::SignedDuration;
use kube::ResourceExt;
use nico_api::condition;
use nico_api::names::StorePath;
use nico_api::nixos_configuration::conditions::READY;
use nico_api::reason::ConfigurationReason::{
    self, BootPartitionFull, HostDiskFull, OperatorDiskFull,
};
use nico_boot::Declared;
use nico_clock as clock;
use nico_runtime::causes::chain;
use nico_ssh::Session;

use super::super::full_disk::{self, Awaited, BOOT_DIRECTORIES, HOST_DIRECTORIES};
use super::{Run, StepError};
use crate::nix::host::space::{self, Space};

/// Time after which an attempt is repeated in any case, because a measurement cannot show every
/// remedy, such as a higher quota.
const MAX_WAIT: SignedDuration = SignedDuration::from_hours(24);

impl Run<'_> {
    /// Returns whether the last attempt for the same spec and inputs failed because of a full disk,
    /// and that disk is still full.
    pub(super) async fn is_disk_still_full(&self) -> bool {
        let status = self.attempt.progress.status();
        let ready = condition::find(&status.conditions, READY)
            .filter(|ready| ready.observed_generation == self.configuration.metadata.generation);
        let reason = ready.and_then(|ready| ConfigurationReason::parse(&ready.reason));
        let inputs = &self.attempt.desired.input_hash;
        let last = status.last_attempt.as_ref();
        let Some(last) = last.filter(|last| last.input_hash.as_ref() == Some(inputs)) else {
            return false;
        };
        let failed_at = last.finished_at.as_ref();
        if failed_at.is_none_or(|time| clock::now().duration_since(time.0) > MAX_WAIT) {
            return false;
        }
        match reason {
            Some(OperatorDiskFull) => self.reconciler.nix.check_room(inputs).is_err(),
            Some(reason @ (HostDiskFull | BootPartitionFull)) if !last.awaited_space.is_empty() => {
                let awaited = &last.awaited_space;
                let directories: Vec<&str> = awaited.keys().map(String::as_str).collect();
                let space = self.measure(reason, &directories).await;
                space.is_some_and(|space| !full_disk::has_room(&space, awaited))
            }
            _ => false,
        }
    }

    /// Replaces an error that was caused by a full disk of the operator with one that says so.
    pub(super) async fn explain_full_operator_disk(&self, error: StepError) -> StepError {
        let is_local = match &error {
            StepError::Mirror(_) | StepError::Workspace(_) => true,
            StepError::Nix(error) => error.is_local(),
            _ => false,
        };
        if !is_local {
            return error;
        }
        let (nix, inputs) = (&self.reconciler.nix, &self.attempt.desired.input_hash);
        let full = nix.disk_full(inputs, &chain(&error)).await;
        full.map_or(error, StepError::Nix)
    }

    /// Returns the space that must become available on the host before a failed attempt is retried.
    /// The result is empty if the failure has another cause, or if the host cannot be measured.
    pub(super) async fn awaited_space(&self, error: &StepError) -> Awaited {
        let reason = error.reason(self.step);
        let directories: &[&str] = match (error, reason) {
            (StepError::NoSpace(shortage), _) => return shortage.awaited(),
            // The disk may have been cleaned up since an earlier attempt failed.
            (StepError::RolledBack(record), _) if self.is_from_earlier_attempt(record) => {
                return Awaited::new();
            }
            (_, HostDiskFull) => &HOST_DIRECTORIES,
            (_, BootPartitionFull) => &BOOT_DIRECTORIES,
            _ => return Awaited::new(),
        };
        let space = self.measure(reason, directories).await;
        space.map_or_else(Awaited::new, |it| full_disk::awaited_after_failure(&it))
    }

    async fn measure(&self, reason: ConfigurationReason, directories: &[&str]) -> Option<Space> {
        let session = self.connect().await.ok()?;
        let space = match reason {
            BootPartitionFull => space::measure_boot(&session, directories, None).await,
            _ => space::measure(&session, directories).await,
        };
        session.close().await;
        space.ok()
    }

    /// Checks that the system's kernel and initrd fit on the boot partition. Unless the system is
    /// only staged, also removes the obsolete kernels that are in the way.
    pub(super) async fn ensure_boot_space(
        &self,
        session: &Session,
        system: &StorePath,
        declared: &Declared,
    ) -> Result<(), StepError> {
        let Some(kernels) = declared.kernels() else {
            return Ok(());
        };
        let space = space::measure_boot(session, &[&kernels.mount_point], Some(system)).await?;
        let obsolete = full_disk::check_boot(&space, &kernels)?;
        if !obsolete.is_empty() && !self.attempt.desired.request.hold {
            let machine = self.attempt.machine.name_any();
            tracing::info!(
                machine,
                ?obsolete,
                "removing kernels of obsolete boot entries"
            );
            space::remove_boot_files(session, &obsolete).await?;
        }
        Ok(())
    }
}
