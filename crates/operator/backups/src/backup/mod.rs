//! The EtcdBackup controller.
//!
//! - [`take`]: streams a snapshot from a host into the storage
//! - [`copies`]: keeps the newest backups on nodes; [`holders`]: decides on which
//! - [`retention`]: decides which backups are deleted
//! - [`catalog`]: keeps the EtcdBackups in step with the storage; [`schedule`]: decides when

mod catalog;
pub(crate) mod copies;
pub(crate) mod holders;
mod retention;
mod schedule;
mod take;

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use nico_api::labels::BACKUP_CONTROLLER;
use nico_api::machine_operation::OperationPhase;
use nico_api::{EtcdBackup, EtcdBackupStatus, KubernetesCluster};
use nico_clock as clock;
use nico_runtime::events::EventKind;
use nico_runtime::status;

use crate::environment::Environment;
use crate::error::Error;

pub(crate) use catalog::{follow_storage, retrieve};

/// The work that needs a cluster's storage to itself.
const STORAGE_LOCK: &str = "storage";

/// Takes a backup that has not ended. One that was interrupted starts again.
pub(crate) async fn reconcile(
    environment: &Environment,
    cached: &EtcdBackup,
) -> Result<Option<Duration>, Error> {
    if cached.is_finished() {
        return Ok(None);
    }
    let (namespace, name) = (
        cached.namespace().unwrap_or_default(),
        &cached.spec.cluster_ref.name,
    );
    let _lock = environment.lock(STORAGE_LOCK, &namespace, name).await;
    let backup = environment
        .api::<EtcdBackup>(&namespace)
        .get_opt(&cached.name_any())
        .await?;
    let Some(backup) = backup.filter(|it| !it.is_finished()) else {
        return Ok(None);
    };
    let started = EtcdBackupStatus {
        phase: Some(OperationPhase::Running),
        started_at: Some(Time(clock::now())),
        ..EtcdBackupStatus::default()
    };
    let failed = |message| EtcdBackupStatus {
        phase: Some(OperationPhase::Failed),
        message: Some(message),
        finished_at: Some(Time(clock::now())),
        ..started.clone()
    };
    let Some(cluster) = environment
        .api::<KubernetesCluster>(&namespace)
        .get_opt(name)
        .await?
    else {
        let status = failed(format!("KubernetesCluster {name} does not exist"));
        return report(environment, &backup, &status).await.map(|()| None);
    };
    report(environment, &backup, &started).await?;
    let (status, kind, reason, note) =
        match Box::pin(take::take(environment, &cluster, &backup, started.clone())).await {
            Ok(status) => (
                status,
                EventKind::Normal,
                "BackedUp",
                format!("backed up etcd as {}", backup.name_any()),
            ),
            Err(error) => {
                let note = format!("backup {} failed: {error}", backup.name_any());
                (
                    failed(error.to_string()),
                    EventKind::Warning,
                    "BackupFailed",
                    note,
                )
            }
        };
    report(environment, &backup, &status).await?;
    environment.record(&cluster, kind, reason, note).await;
    if let Err(error) = catalog::delete_expired(environment, &cluster).await {
        environment
            .record(
                &cluster,
                EventKind::Warning,
                "BackupNotDeleted",
                error.to_string(),
            )
            .await;
    }
    Ok(None)
}

async fn report(
    environment: &Environment,
    backup: &EtcdBackup,
    status: &EtcdBackupStatus,
) -> Result<(), Error> {
    let status = &EtcdBackupStatus {
        conditions: status.phase.unwrap_or_default().conditions(
            backup.status.as_ref().map(|it| &it.conditions),
            status.message.as_deref(),
            backup.metadata.generation,
            clock::now(),
        ),
        ..status.clone()
    };
    status::write(
        &environment.context.client,
        BACKUP_CONTROLLER,
        backup,
        status,
    )
    .await?;
    Ok(())
}
