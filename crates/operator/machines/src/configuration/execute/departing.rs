//! A machine that leaves its cluster: Kubernetes ends on it first, and it is looked at last.

use kube::ResourceExt;
use nico_api::{Machine, NixosConfiguration};
use nico_runtime::category::{Categorized, Category};
use nico_runtime::events::{Event, EventKind};
use nico_ssh::{ConnectError, Deadlines};

use super::super::controller::World;
use super::super::progress::Progress;
use super::{ExecuteError, held_up, report};
use crate::departure::{self, DepartureError};

/// Why a machine cannot leave its cluster yet.
#[derive(Debug, thiserror::Error)]
pub(in super::super) enum LeaveError {
    /// It cannot be reached.
    #[error("cannot reach the machine: {0}")]
    Connect(#[from] ConnectError),
    /// It refused.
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

/// Ends Kubernetes on the machine and keeps it from starting, or says why that cannot be done.
pub(super) async fn stop(
    world: &World,
    configuration: &NixosConfiguration,
    machine: &Machine,
    mut progress: Progress,
) -> Result<(), ExecuteError> {
    let stopped = async {
        let session = world.access.connect(machine, &Deadlines::default()).await?;
        departure::stop_kubernetes(&session).await?;
        session.close().await;
        Ok::<(), LeaveError>(())
    };
    if let Err(error) = stopped.await {
        held_up(world, configuration, progress, &error.to_string()).await?;
        return Err(error.into());
    }
    if progress.status().kubernetes_stopped == Some(true) {
        return Ok(());
    }
    progress.kubernetes_stopped();
    report(world, configuration, &progress).await?;
    let event = Event {
        kind: EventKind::Normal,
        reason: "KubernetesStopped",
        action: "Remove",
        note: format!(
            "Kubernetes does not run on Machine {} until this configuration is off it",
            machine.name_any()
        ),
    };
    world.context.events.publish(configuration, event).await;
    Ok(())
}

/// Gives what a cluster left on the machine, on which Kubernetes may start again, or says why
/// that cannot be told.
pub(super) async fn leave(
    world: &World,
    configuration: &NixosConfiguration,
    machine: &Machine,
    progress: Progress,
) -> Result<Vec<String>, ExecuteError> {
    let looked = async {
        let session = world.access.connect(machine, &Deadlines::default()).await?;
        departure::allow_kubernetes(&session).await?;
        let remains = departure::remains(&session).await?;
        session.close().await;
        Ok::<_, LeaveError>(remains)
    };
    match looked.await {
        Ok(remains) => Ok(remains),
        Err(error) => {
            held_up(world, configuration, progress, &error.to_string()).await?;
            Err(error.into())
        }
    }
}

/// Lets Kubernetes start again on a machine that is given up, as far as it can be reached: a
/// reboot does the same.
pub(super) async fn allow(world: &World, configuration: &NixosConfiguration, machine: &Machine) {
    let status = configuration.status.as_ref();
    if status.and_then(|status| status.kubernetes_stopped) != Some(true) {
        return;
    }
    let deadlines = Deadlines::default();
    let Ok(session) = world.access.connect(machine, &deadlines).await else {
        return;
    };
    if let Err(error) = departure::allow_kubernetes(&session).await {
        let machine = machine.name_any();
        tracing::warn!(machine, %error, "Kubernetes is still kept from starting on the host");
    }
    session.close().await;
}
