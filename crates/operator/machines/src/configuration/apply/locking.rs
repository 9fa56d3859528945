//! Prevents an attempt from changing a host while a disruptive MachineOperation runs on it.

use std::time::Duration;

use nico_clock as clock;

use super::{Run, StepError};
use crate::host_lock::{HostLock, Work};
use crate::operation::running_disruption;

/// The interval at which a busy host is checked again.
const INTERVAL: Duration = Duration::from_secs(1);

impl Run<'_> {
    /// Waits until no disruptive MachineOperation runs on the host, and locks the host. No such
    /// operation can start until the returned lock is dropped.
    pub(super) async fn lock_host(&mut self) -> Result<HostLock, StepError> {
        let (reconciler, machine) = (self.reconciler, &self.attempt.machine);
        let mut reported = None;
        loop {
            if let Ok(lock) = reconciler.locks.try_lock(machine, Work::Activation) {
                let Some(operation) =
                    running_disruption(&reconciler.context.client, machine).await?
                else {
                    return Ok(lock);
                };
                drop(lock);
                if reported.as_ref() != Some(&operation) {
                    self.progress
                        .waiting_for_operation(&operation, clock::now());
                    self.write().await?;
                    reported = Some(operation);
                }
            }
            let pause = self.stop.run_until_cancelled(tokio::time::sleep(INTERVAL));
            pause.await.ok_or_else(|| self.interrupted())?;
        }
    }
}
