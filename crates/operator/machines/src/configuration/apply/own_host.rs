//! The steps that differ while NICO runs on one of its machines.
//!
//! An activation or a reboot of that host stops this process. The host finishes alone, and the next process resumes the attempt.

use std::future::pending;

use kube::api::ListParams;
use kube::core::DeserializeGuard;
use nico_api::Machine;
use nico_api::nixos_configuration::Reboot;

use super::super::outside;
use super::{Reconciler, Run, StepError};
use crate::nix::host;

/// Completes when this process is told to stop while it runs on a Machine. That host may be waiting for it to exit.
pub(super) async fn handover(reconciler: &Reconciler) {
    let context = &reconciler.context;
    context.shutdown.cancelled().await;
    for api in context
        .namespaces
        .apis::<DeserializeGuard<Machine>>(&context.client)
    {
        let machines = api.list(&ListParams::default()).await;
        if machines.is_ok_and(|all| all.iter().flat_map(|it| &it.0).any(Machine::runs_nico)) {
            return;
        }
    }
    pending::<()>().await;
}

impl Run<'_> {
    /// Prepares the activation of NICO's own host. No other process could resume an installation, so those end first.
    pub(super) async fn prepare_own_host(&mut self) -> Result<(), StepError> {
        let machine = self.machine().await;
        if !machine.runs_nico() {
            return Ok(());
        }
        let count =
            u32::try_from(self.reconciler.settings.installations.max(1)).unwrap_or(u32::MAX);
        let all = self
            .reconciler
            .nix
            .installation_slots()
            .acquire_many_owned(count);
        self.installation_slots = self.cancellable(async { Ok(all.await.ok()) }).await?;
        Ok(outside::remember(self.reconciler, &machine).await?)
    }

    pub(super) async fn is_locked_out(&self) -> bool {
        self.attempt.machine.runs_nico()
            && outside::is_locked_out(self.reconciler, &self.machine().await).await
    }

    /// Stays silent toward a host that is locked out, until it has rolled back and no longer waits for a login.
    pub(super) async fn await_outside_login(&self) -> Result<(), StepError> {
        while self.is_locked_out().await {
            let session = self.reconnect().await?;
            let state = host::inspect(&session).await;
            session.close().await;
            if state.is_ok_and(|it| !it.is_guarded && !it.awaits_login) {
                break;
            }
            tokio::time::sleep(outside::RETRY_DELAY).await;
        }
        Ok(())
    }

    /// Fails if this attempt's reboot has locked the host out. A boot that is no trial has no fallback.
    pub(super) async fn check_outside_login_after_boot(&self) -> Result<(), StepError> {
        let attempt = self.progress.status().last_attempt.as_ref();
        let has_rebooted = attempt.is_some_and(|it| it.reboot == Some(Reboot::Requested));
        let time = self.attempt.desired.request.boot_timeout;
        match has_rebooted
            && outside::stays_locked_out(self.reconciler, &self.machine().await, time).await?
        {
            true => Err(StepError::RebootTimedOut(time)),
            false => Ok(()),
        }
    }
}
