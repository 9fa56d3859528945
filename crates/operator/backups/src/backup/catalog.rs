//! Keeps the EtcdBackups of each cluster in step with its storage.

use std::pin::pin;
use std::time::Duration;

use futures::StreamExt;
use kube::ResourceExt;
use kube::api::{DeleteParams, ListParams, PostParams};
use kube::core::PartialObjectMeta;
use kube::runtime::{WatchStreamExt, watcher};
use nico_api::etcd_backup::Storage;
use nico_api::machine_operation::OperationPhase;
use nico_api::{EtcdBackup, EtcdBackupStatus, KubernetesCluster};
use nico_runtime::clock;
use tokio::time::timeout;

use super::schedule::{Key, Listing, Schedule};
use super::{STORAGE_LOCK, report, retention};
use crate::environment::Environment;
use crate::error::Error;
use crate::storage::{Record, Repository};
use crate::stored::verify;

/// Time limit for listing the storage of one cluster.
const TIMEOUT: Duration = Duration::from_mins(2);

pub(super) fn storage_of(cluster: &KubernetesCluster) -> Storage {
    cluster
        .spec
        .backup
        .as_ref()
        .map_or_default(|it| it.storage.clone())
}

/// The status of a stored backup. Whoever can write to the storage must not choose the Secrets that NICO reads.
pub(super) fn status_of(
    record: Record,
    name: &str,
    repository: &Repository,
    storage: Storage,
) -> EtcdBackupStatus {
    EtcdBackupStatus {
        phase: Some(OperationPhase::Succeeded),
        location: Some(repository.location(name)),
        storage,
        ..record.status
    }
}

async fn backups_of(
    environment: &Environment,
    cluster: &KubernetesCluster,
) -> Result<Vec<EtcdBackup>, Error> {
    let mut all: Vec<EtcdBackup> = environment
        .list(
            &cluster.namespace().unwrap_or_default(),
            &ListParams::default(),
        )
        .await?;
    all.retain(|it| Some(&it.spec.cluster_ref.name) == cluster.metadata.name.as_ref());
    Ok(all)
}

/// Whether an earlier release has taken the backup. One of an unknown distribution has no CA to read.
fn lacks_incarnation(backup: &EtcdBackup) -> bool {
    backup.is_good()
        && backup.incarnation().is_none()
        && backup.status.iter().any(|it| it.distribution.is_some())
}

async fn add_incarnation(environment: &Environment, backup: &mut EtcdBackup) -> Result<(), Error> {
    let manifest = verify(
        environment,
        &backup.namespace().unwrap_or_default(),
        &backup.name_any(),
    )
    .await?;
    let status = EtcdBackupStatus {
        incarnation: manifest.incarnation,
        ..backup.status.clone().unwrap_or_default()
    };
    report(environment, backup, &status).await?;
    backup.status = Some(status);
    Ok(())
}

/// Deletes the files and the objects of the backups that retention does not keep.
pub(super) async fn delete_expired(
    environment: &Environment,
    cluster: &KubernetesCluster,
) -> Result<(), Error> {
    let (namespace, mut backups) = (
        cluster.namespace().unwrap_or_default(),
        backups_of(environment, cluster).await?,
    );
    for backup in backups.iter_mut().filter(|it| lacks_incarnation(it)) {
        if let Err(error) = add_incarnation(environment, backup).await {
            tracing::debug!(%error, "cannot determine the incarnation of a backup");
        }
    }
    let keep = cluster.spec.backup.clone().unwrap_or_default().keep;
    let restores = environment.list(&namespace, &ListParams::default()).await?;
    let mut result = Ok(());
    for backup in retention::expired(&backups, keep, &restores) {
        let delete = async {
            if let Some(status) = backup.status.as_ref().filter(|_| backup.is_good()) {
                let repository = Repository::open(
                    environment,
                    &namespace,
                    &cluster.name_any(),
                    &status.storage,
                )
                .await?;
                repository.delete(&backup.name_any()).await?;
            }
            let api = environment.api::<EtcdBackup>(&namespace);
            api.delete(&backup.name_any(), &DeleteParams::default())
                .await?;
            Ok::<_, Error>(())
        };
        // An earlier storage that is gone must not keep the present one from being cleaned.
        result = result.and(delete.await);
    }
    result
}

/// Lists the storage of each cluster whenever the [`Schedule`] says so.
pub(crate) async fn follow_storage(environment: &Environment) {
    let context = &environment.context;
    let clusters =
        context.watch::<PartialObjectMeta<KubernetesCluster>>(watcher::Config::default());
    let mut clusters = pin!(clusters.default_backoff().applied_objects());
    let backups = context.watch::<PartialObjectMeta<EtcdBackup>>(watcher::Config::default());
    let mut backups = pin!(backups.default_backoff());
    let mut schedule = Schedule::default();
    loop {
        tokio::select! {
            Some(cluster) = clusters.next() => if let Ok(cluster) = cluster {
                schedule.observe(&cluster.metadata, clock::instant());
            },
            Some(event) = backups.next() => if let Ok(watcher::Event::Delete(backup)) = event {
                schedule.refresh(&backup.namespace().unwrap_or_default(), clock::instant());
            },
            () = clock::sleep_until(schedule.next(clock::instant())) => {
                for cluster in schedule.due(clock::instant()) {
                    let listing = list(environment, &cluster).await;
                    schedule.record(&cluster, listing, clock::instant());
                }
            }
        }
    }
}

async fn list(environment: &Environment, (namespace, name): &Key) -> Listing {
    match timeout(TIMEOUT, import(environment, namespace, name)).await {
        Ok(Ok(listing)) => listing,
        Ok(Err(error)) => {
            tracing::warn!(namespace, cluster = name, %error, "cannot list the stored backups");
            Listing::Failed
        }
        Err(_) => Listing::Failed,
    }
}

/// Creates an EtcdBackup for each stored backup that has none, and fails those whose files are gone.
async fn import(environment: &Environment, namespace: &str, name: &str) -> Result<Listing, Error> {
    let Some(cluster) = environment
        .api::<KubernetesCluster>(namespace)
        .get_opt(name)
        .await?
    else {
        return Ok(Listing::NoCluster);
    };
    let storage = storage_of(&cluster);
    if storage.s3.is_none() && environment.directory.is_none() {
        return Ok(Listing::Complete);
    }
    let _lock = environment.lock(STORAGE_LOCK, namespace, name).await;
    let repository = Repository::open(environment, namespace, name, &storage).await?;
    let (stored, backups) = (
        repository.names().await?,
        backups_of(environment, &cluster).await?,
    );
    for backup in backups
        .iter()
        .filter(|it| it.is_good() && !stored.contains(&it.name_any()))
    {
        let mut status = backup.status.clone().unwrap_or_default();
        if status.storage.s3 == storage.s3 {
            status.phase = Some(OperationPhase::Failed);
            status.message = Some(format!(
                "{} or its record is missing",
                repository.location(&backup.name_any())
            ));
            report(environment, backup, &status).await?;
        }
    }
    let mut result = Ok(());
    for backup in &stored {
        let existing = backups
            .iter()
            .find(|it| it.metadata.name.as_ref() == Some(backup));
        let add = async {
            let Some(mut record) = repository.record(backup).await? else {
                return Ok(());
            };
            record.spec.cluster_ref.name = name.to_owned();
            let object = match existing {
                Some(existing) => existing.clone(),
                None => {
                    let object = EtcdBackup::new(backup, record.spec.clone());
                    environment
                        .api(namespace)
                        .create(&PostParams::default(), &object)
                        .await?
                }
            };
            report(
                environment,
                &object,
                &status_of(record, backup, &repository, storage.clone()),
            )
            .await
        };
        // The directory has another path after a move of the server.
        let has_moved = (existing.iter().flat_map(|it| &it.status)).any(|it| {
            it.storage.s3.is_none()
                && storage.s3.is_none()
                && it.location != Some(repository.location(backup))
        });
        if has_moved || !existing.is_some_and(EtcdBackup::is_good) {
            // One damaged record must not hide the others.
            result = result.and(add.await);
        }
    }
    result.map(|()| Listing::Complete)
}
