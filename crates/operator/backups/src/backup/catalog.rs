//! Keeps the EtcdBackups of each cluster in step with its storage.

use std::pin::pin;

use futures::{StreamExt, stream};
use kube::ResourceExt;
use kube::api::{DeleteParams, ListParams, PostParams};
use kube::core::PartialObjectMeta;
use kube::runtime::{WatchStreamExt, watcher};
use nico_api::etcd_backup::Storage;
use nico_api::machine_operation::OperationPhase;
use nico_api::{EtcdBackup, EtcdBackupStatus, KubernetesCluster, Machine, labels};
use nico_clock as clock;
use nico_cluster_plan::role::Role;

use super::copies::Copies;
use super::schedule::{Key, Listing, Schedule};
use super::{STORAGE_LOCK, report, retention};
use crate::environment::{Directory, Environment};
use crate::error::Error;
use crate::storage::{Record, Repository};
use crate::stored::verify;

const PARALLEL_LISTINGS: usize = 8;

/// The status of a stored backup. Whoever can write to the storage must not choose the Secrets that NICO reads.
pub(super) fn status_of(
    record: Record,
    name: &str,
    repository: &Repository,
    storage: Storage,
) -> EtcdBackupStatus {
    EtcdBackupStatus {
        phase: Some(OperationPhase::Succeeded),
        message: None,
        location: repository.durable_location(name),
        copies: vec![],
        storage,
        ..record.status
    }
}

pub(super) async fn backups_of(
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
    let policy = cluster.spec.backup();
    let keep = match (&policy.storage.s3, &environment.directory) {
        (None, Directory::Cache(_)) => policy.keep.min(retention::KEEP_ON_NODES),
        _ => policy.keep,
    };
    let restores = environment.list(&namespace, &ListParams::default()).await?;
    let mut result = Ok(());
    for backup in retention::expired(&backups, keep, &restores, nico_clock::now()) {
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
    let control_plane = format!("{}={}", labels::ROLE, Role::ControlPlane.as_str());
    let machines = context
        .watch::<PartialObjectMeta<Machine>>(watcher::Config::default().labels(&control_plane));
    let mut machines = pin!(machines.default_backoff());
    let mut schedule = Schedule::default();
    loop {
        tokio::select! {
            Some(cluster) = clusters.next() => if let Ok(cluster) = cluster {
                schedule.observe(&cluster.metadata, clock::instant());
            },
            Some(event) = backups.next() => if let Ok(watcher::Event::Delete(backup)) = event {
                schedule.refresh(&backup.namespace().unwrap_or_default(), clock::instant());
            },
            Some(event) = machines.next() => match event {
                Ok(watcher::Event::Apply(it) | watcher::Event::InitApply(it)) => schedule.claim(&it.metadata, clock::instant()),
                Ok(watcher::Event::Delete(it)) => schedule.release(&it.metadata),
                _ => {}
            },
            () = clock::sleep_until(schedule.next(clock::instant())) => {
                let due = schedule.due(clock::instant());
                let listings = stream::iter(due).map(|it| async { (list(environment, &it).await, it) });
                for (listing, cluster) in listings.buffer_unordered(PARALLEL_LISTINGS).collect::<Vec<_>>().await {
                    schedule.record(&cluster, listing, clock::instant());
                }
            }
        }
    }
}

async fn list(environment: &Environment, (namespace, name): &Key) -> Listing {
    let listing = Box::pin(synchronize(environment, namespace, name)).await;
    listing.unwrap_or_else(|error| {
        tracing::warn!(namespace, cluster = name, %error, "cannot list the stored backups");
        Listing::Failed
    })
}

/// Fetches a backup from the nodes if the operator's directory has lost it.
pub(crate) async fn retrieve(
    environment: &Environment,
    namespace: &str,
    name: &str,
) -> Result<(), Error> {
    let backup = environment
        .api::<EtcdBackup>(namespace)
        .get_opt(name)
        .await?;
    let Some(backup) = backup.filter(|it| it.status.iter().any(|it| !it.copies.is_empty())) else {
        return Ok(());
    };
    let cluster = &backup.spec.cluster_ref.name;
    let repository = Repository::open(environment, namespace, cluster, &Storage::default()).await?;
    if !repository.names().await?.contains(name) {
        Box::pin(synchronize(environment, namespace, cluster)).await?;
    }
    Ok(())
}

/// Brings the storage, the copies on the nodes and the EtcdBackups of a cluster in step.
async fn synchronize(
    environment: &Environment,
    namespace: &str,
    name: &str,
) -> Result<Listing, Error> {
    let Some(cluster) = environment
        .api::<KubernetesCluster>(namespace)
        .get_opt(name)
        .await?
    else {
        return Ok(Listing::NoCluster);
    };
    let policy = cluster.spec.backup();
    let _lock = environment.lock(STORAGE_LOCK, namespace, name).await;
    let repository = Repository::open(environment, namespace, name, &policy.storage).await?;
    let backups = backups_of(environment, &cluster).await?;
    let Some(mut copies) = Copies::survey(environment, &cluster, &repository, &backups).await?
    else {
        let imported = import(environment, &cluster, &repository, &backups, None).await;
        return imported.map(|()| Listing::Complete);
    };
    copies.fetch(&backups).await?;
    let imported = import(environment, &cluster, &repository, &backups, Some(&copies)).await;
    let backups = backups_of(environment, &cluster).await?;
    copies.spread(&backups, policy.keep).await?;
    report_copies(environment, &backups, &copies).await?;
    let problems = copies.close().await.join("; ");
    imported?;
    if problems.is_empty() {
        return Ok(Listing::Complete);
    }
    tracing::debug!(
        namespace,
        cluster = name,
        problems,
        "the copies of the backups are incomplete"
    );
    Ok(Listing::Partial)
}

/// Updates `status.copies` of the good backups.
pub(super) async fn report_copies(
    environment: &Environment,
    backups: &[EtcdBackup],
    copies: &Copies<'_>,
) -> Result<(), Error> {
    for backup in backups.iter().filter(|it| it.is_good()) {
        let (status, copies) = (backup.status.clone().unwrap_or_default(), copies.of(backup));
        if status.copies != copies {
            report(environment, backup, &EtcdBackupStatus { copies, ..status }).await?;
        }
    }
    Ok(())
}

/// Creates an EtcdBackup for each stored backup that has none, and fails those whose files are gone.
async fn import(
    environment: &Environment,
    cluster: &KubernetesCluster,
    repository: &Repository,
    backups: &[EtcdBackup],
    copies: Option<&Copies<'_>>,
) -> Result<(), Error> {
    let (stored, storage) = (repository.names().await?, cluster.spec.backup().storage);
    let is_gone = |it: &&EtcdBackup| {
        !stored.contains(&it.name_any()) && copies.is_none_or(|copies| copies.of(it).is_empty())
    };
    for backup in backups.iter().filter(|it| it.is_good()).filter(is_gone) {
        let mut status = backup.status.clone().unwrap_or_default();
        if status.storage.s3 == storage.s3 {
            (status.phase, status.copies) = (Some(OperationPhase::Failed), vec![]);
            status.message = Some(match repository.durable_location(&backup.name_any()) {
                Some(location) => format!("{location} or its record is missing"),
                None => "no node has a copy".to_owned(),
            });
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
            record.spec.cluster_ref.name = cluster.name_any();
            let object = match existing {
                Some(existing) => existing.clone(),
                None => {
                    let api = environment.api(&cluster.namespace().unwrap_or_default());
                    api.create(
                        &PostParams::default(),
                        &EtcdBackup::new(backup, record.spec.clone()),
                    )
                    .await?
                }
            };
            let status = EtcdBackupStatus {
                copies: copies.map_or_default(|it| it.of(&object)),
                ..status_of(record, backup, repository, storage.clone())
            };
            report(environment, &object, &status).await
        };
        // The directory has another path after a move of the server.
        let has_moved = (existing.iter().flat_map(|it| &it.status)).any(|it| {
            it.storage.s3.is_none()
                && storage.s3.is_none()
                && it.location != repository.durable_location(backup)
        });
        if has_moved || !existing.is_some_and(EtcdBackup::is_good) {
            // One damaged record must not hide the others.
            result = result.and(add.await);
        }
    }
    result
}
