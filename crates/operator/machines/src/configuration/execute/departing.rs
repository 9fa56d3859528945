//! The steps of a removal that change the host directly: stop Kubernetes first, then remove the host
//! files, and check for leftovers last.

use kube::ResourceExt;
use nico_api::{Machine, NixosConfiguration};
use nico_process::Redactor;
use nico_runtime::category::{Categorized, Category};
use nico_runtime::events::{Event, EventKind};
use nico_ssh::{ConnectError, Deadlines, Session};

use super::super::controller::Reconciler;
use super::super::delivery::{self, DeliveryError};
use super::super::progress::Progress;
use super::ownership::other_owner;
use super::{ExecuteError, report, report_blocked};
use crate::departure::{self, DepartureError};

/// An error that prevents the removal of a configuration from its host.
#[derive(Debug, thiserror::Error)]
pub(in super::super) enum LeaveError {
    /// The machine is unreachable.
    #[error("cannot reach the machine: {0}")]
    Connect(#[from] ConnectError),
    /// A command failed on the machine.
    #[error(transparent)]
    Departure(#[from] DepartureError),
    /// The host files could not be removed.
    #[error(transparent)]
    Files(#[from] DeliveryError),
    /// The host runs another configuration. The string describes which one.
    #[error("the host runs {0}")]
    Foreign(String),
}

impl Categorized for LeaveError {
    fn category(&self) -> Category {
        match self {
            Self::Connect(error) => error.category(),
            Self::Departure(error) => error.category(),
            Self::Files(error) => error.category(),
            Self::Foreign(_) => Category::Conflict,
        }
    }
}

/// Opens a session to a host, provided that it does not run another configuration.
pub(super) async fn connect(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    machine: &Machine,
) -> Result<Session, LeaveError> {
    let deadlines = Deadlines::default();
    let session = reconciler.access.connect(machine, &deadlines).await?;
    match other_owner(reconciler, configuration, machine, &session).await? {
        Some(owner) => Err(LeaveError::Foreign(owner)),
        None => Ok(session),
    }
}

/// Reports in the status why the removal is blocked, if it is.
async fn reported<T>(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    progress: &Progress,
    result: Result<T, LeaveError>,
) -> Result<T, ExecuteError> {
    if let Err(error) = &result
        && !matches!(error, LeaveError::Foreign(_))
    {
        let message = error.to_string();
        report_blocked(reconciler, configuration, progress.clone(), &message).await?;
    }
    Ok(result?)
}

/// Removes the configuration's host files. Reports a failure in the status.
pub(super) async fn remove_files(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    machine: &Machine,
    progress: Progress,
) -> Result<(), ExecuteError> {
    let removed = async {
        let session = connect(reconciler, configuration, machine).await;
        let session = session.map_err(|error| match error {
            LeaveError::Connect(source) => LeaveError::Files(DeliveryError::Connect {
                task: "remove the files under /var/lib/nio/files",
                source,
            }),
            other => other,
        })?;
        delivery::finalize(&session, &[], &Redactor::default()).await?;
        session.close().await;
        Ok(())
    };
    reported(reconciler, configuration, &progress, removed.await).await
}

/// Stops Kubernetes on the machine and prevents it from starting. Reports a failure in the status.
pub(super) async fn stop(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    machine: &Machine,
    mut progress: Progress,
) -> Result<(), ExecuteError> {
    let stopped = async {
        let session = connect(reconciler, configuration, machine).await?;
        departure::stop_kubernetes(&session).await?;
        session.close().await;
        Ok::<(), LeaveError>(())
    };
    reported(reconciler, configuration, &progress, stopped.await).await?;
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
        let session = connect(reconciler, configuration, machine).await?;
        departure::allow_kubernetes(&session).await?;
        let leftovers = departure::leftovers(&session).await?;
        session.close().await;
        Ok::<_, LeaveError>(leftovers)
    };
    reported(reconciler, configuration, &progress, inspected.await).await
}

/// Allows Kubernetes to start again on a machine that is released without a reset. Errors are ignored,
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
