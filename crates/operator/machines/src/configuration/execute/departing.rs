//! Actions for a machine that leaves its cluster: stop Kubernetes first, and check for leftovers
//! last.

use kube::ResourceExt;
use nico_api::{Machine, NixosConfiguration};
use nico_runtime::category::{Categorized, Category};
use nico_runtime::events::{Event, EventKind};
use nico_ssh::{ConnectError, Deadlines};

use super::super::controller::Reconciler;
use super::super::progress::Progress;
use super::{ExecuteError, report, report_blocked};
use crate::departure::{self, DepartureError};

/// An error that prevents a machine from leaving its cluster.
#[derive(Debug, thiserror::Error)]
pub(in super::super) enum LeaveError {
    /// The machine is unreachable.
    #[error("cannot reach the machine: {0}")]
    Connect(#[from] ConnectError),
    /// A command failed on the machine.
    #[error(transparent)]
    Departure(#[from] DepartureError),
}

impl Categorized for LeaveError {
    fn category(&self) -> Category {
        match self {
            Self::Connect(error) => error.category(),
            Self::Departure(error) => error.category(),
        }
    }
}

/// Stops Kubernetes on the machine and prevents it from starting. Reports a failure in the status.
pub(super) async fn stop(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    machine: &Machine,
    mut progress: Progress,
) -> Result<(), ExecuteError> {
    let stopped = async {
        let session = reconciler
            .access
            .connect(machine, &Deadlines::default())
            .await?;
        departure::stop_kubernetes(&session).await?;
        session.close().await;
        Ok::<(), LeaveError>(())
    };
    if let Err(error) = stopped.await {
        report_blocked(reconciler, configuration, progress, &error.to_string()).await?;
        return Err(error.into());
    }
    if progress.status().kubernetes_stopped == Some(true) {
        return Ok(());
    }
    progress.kubernetes_stopped();
    report(reconciler, configuration, &progress).await?;
    let event = Event {
        kind: EventKind::Normal,
        reason: "KubernetesStopped",
        action: "Remove",
        note: format!(
            "Kubernetes is stopped on Machine {} until this configuration is removed from it",
            machine.name_any()
        ),
    };
    reconciler
        .context
        .events
        .publish(configuration, event)
        .await;
    Ok(())
}

/// Allows Kubernetes to start again and returns the cluster's leftovers on the machine. Reports a
/// failure in the status.
pub(super) async fn leave(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    machine: &Machine,
    progress: Progress,
) -> Result<Vec<String>, ExecuteError> {
    let inspected = async {
        let session = reconciler
            .access
            .connect(machine, &Deadlines::default())
            .await?;
        departure::allow_kubernetes(&session).await?;
        let leftovers = departure::leftovers(&session).await?;
        session.close().await;
        Ok::<_, LeaveError>(leftovers)
    };
    match inspected.await {
        Ok(leftovers) => Ok(leftovers),
        Err(error) => {
            report_blocked(reconciler, configuration, progress, &error.to_string()).await?;
            Err(error.into())
        }
    }
}

/// Allows Kubernetes to start again on a machine that is released by force. Errors are ignored,
/// because the machine's next reboot also allows Kubernetes to start.
pub(super) async fn allow(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    machine: &Machine,
) {
    let status = configuration.status.as_ref();
    if status.and_then(|status| status.kubernetes_stopped) != Some(true) {
        return;
    }
    let deadlines = Deadlines::default();
    let Ok(session) = reconciler.access.connect(machine, &deadlines).await else {
        return;
    };
    if let Err(error) = departure::allow_kubernetes(&session).await {
        let machine = machine.name_any();
        tracing::warn!(machine, %error, "cannot allow Kubernetes to start again on the host");
    }
    session.close().await;
}
