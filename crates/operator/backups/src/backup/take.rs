//! Streams a snapshot from a host through age into the storage, and reads it back.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use nico_api::etcd_restore::Mark;
use nico_api::machine_operation::OperationPhase;
use nico_api::{EtcdBackup, EtcdBackupStatus, KubernetesCluster, Machine};
use nico_clock as clock;
use nico_cluster_plan::role::Role;
use nico_distribution::script::restore::read_backup;
use nico_runtime::events::EventKind;
use tokio_util::io::SyncIoBridge;

use super::catalog::{backups_of, report_copies, status_of};
use super::copies::Copies;
use crate::archive::{self, Manifest};
use crate::environment::Environment;
use crate::error::Error;
use crate::keys::Keys;
use crate::storage::{PIPE_BYTES, Record, Repository};

/// Stores a backup, copies it to the nodes, and returns its status.
pub(super) async fn take(
    environment: &Environment,
    cluster: &KubernetesCluster,
    backup: &EtcdBackup,
    started: EtcdBackupStatus,
) -> Result<EtcdBackupStatus, Error> {
    let (namespace, policy) = (
        cluster.namespace().unwrap_or_default(),
        cluster.spec.backup(),
    );
    let repository = Repository::open(
        environment,
        &namespace,
        &cluster.name_any(),
        &policy.storage,
    )
    .await?;
    let mut status = store(environment, cluster, &repository, backup, started).await?;
    let mut all = backups_of(environment, cluster).await?;
    all.retain(|it| it.metadata.name != backup.metadata.name);
    let stored = EtcdBackup {
        status: Some(status.clone()),
        ..backup.clone()
    };
    let with_new = [&all[..], std::slice::from_ref(&stored)].concat();
    let Some(mut copies) = Copies::survey(environment, cluster, &repository, &with_new).await?
    else {
        return Ok(status);
    };
    copies.spread(&with_new, policy.keep).await?;
    report_copies(environment, &all, &copies).await?;
    status.copies = copies.of(&stored);
    let problems = copies.close().await.join("; ");
    if status.copies.is_empty() && !repository.is_durable() {
        repository.delete(&backup.name_any()).await?;
        return Err(Error::Failed(format!(
            "the backup could not be copied to any node, and the operator has no storage of its own: {problems}"
        )));
    } else if !problems.is_empty() {
        let note = format!("cannot copy backup {} to {problems}", backup.name_any());
        environment
            .record(cluster, EventKind::Warning, "BackupNotCopied", note)
            .await;
    }
    Ok(status)
}

/// Returns the status of the stored backup. A backup with the same name is never replaced.
async fn store(
    environment: &Environment,
    cluster: &KubernetesCluster,
    repository: &Repository,
    backup: &EtcdBackup,
    started: EtcdBackupStatus,
) -> Result<EtcdBackupStatus, Error> {
    let (namespace, name) = (cluster.namespace().unwrap_or_default(), backup.name_any());
    let storage = cluster.spec.backup().storage;
    if let Some(record) = repository.record(&name).await? {
        return Ok(status_of(record, &name, repository, storage));
    }
    let keys = Keys::read_or_create(&environment.context.client, &namespace, &storage).await?;
    let status = cluster.status.clone().unwrap_or_default();
    let manifest = Manifest {
        cluster: cluster.name_any(),
        time: started.started_at.as_ref().map_or_default(|it| it.0),
        commit: status.revision.map(|it| it.commit),
        machines: status.applied_machines.into_keys().collect(),
        ..Manifest::default()
    };
    let machines = environment
        .machines(&namespace, &cluster.name_any(), Role::ControlPlane)
        .await?;
    let mut first_error = None;
    for machine in sources(cluster, machines) {
        let (manifest, size) =
            match stream(environment, &machine, repository, &name, &keys, &manifest).await? {
                Ok(stored) => stored,
                Err(error) => {
                    first_error.get_or_insert(error);
                    continue;
                }
            };
        let status = EtcdBackupStatus {
            phase: Some(OperationPhase::Succeeded),
            finished_at: Some(Time(clock::now())),
            location: repository.durable_location(&name),
            ssh_keys: manifest.ssh_keys,
            sealed_key: manifest.sealed_key,
            size: i64::try_from(size).ok(),
            distribution: manifest.distribution,
            kubernetes_version: manifest.kubernetes_version,
            commit: manifest.commit,
            incarnation: manifest.incarnation.or(cluster
                .uid()
                .map(|it| nico_cluster_plan::naming::incarnation(it.as_bytes()))),
            storage: storage.clone(),
            ..started.clone()
        };
        let mut record = Record {
            spec: backup.spec.clone(),
            status,
        };
        let completed = async {
            let keys = keys.clone();
            repository
                .read(&name, move |file| archive::verify(file, &keys))
                .await?;
            if repository.directory().is_some() {
                record.status.sha256 = Some(repository.sha256(&name).await?);
            }
            repository.put_record(&name, &record).await
        };
        if let Err(error) = completed.await {
            // A file without its record is never listed, so nothing else would delete it.
            let _ = repository.delete(&name).await;
            // In a rotation, only some hosts have the token that opens their data.
            first_error.get_or_insert(error);
            continue;
        }
        return Ok(record.status);
    }
    Err(first_error.unwrap_or(Error::Failed(
        "the cluster has no control plane node that could take a snapshot".to_owned(),
    )))
}

/// The control plane nodes in the order in which they are tried. If the members of etcd are known, no other host is
/// asked, because it could belong to another cluster. The leader is the busiest member.
fn sources(cluster: &KubernetesCluster, mut machines: Vec<Machine>) -> Vec<Machine> {
    let etcd = cluster.status.as_ref().and_then(|it| it.etcd.as_ref());
    let member = |machine: &Machine| {
        let mut members = etcd?.members.iter();
        members.find(|it| it.machine == machine.metadata.name && !it.learner)
    };
    machines.retain(|it| Mark::is_current(it) && (etcd.is_none() || member(it).is_some()));
    let leader = etcd.and_then(|it| it.leader.as_ref());
    machines.sort_by_key(|it| member(it).map(|it| (!it.healthy, Some(&it.name) == leader)));
    machines
}

/// Stores the snapshot of one host. An error of the storage is the outer one, because no other host would help.
async fn stream(
    environment: &Environment,
    machine: &Machine,
    repository: &Repository,
    name: &str,
    keys: &Keys,
    manifest: &Manifest,
) -> Result<Result<(Manifest, u64), Error>, Error> {
    let (writer, reader) = tokio::io::duplex(PIPE_BYTES);
    let (keys, manifest, script, task) = (
        keys.clone(),
        manifest.clone(),
        read_backup(),
        "take a snapshot on",
    );
    let (fetched, stored) = tokio::join!(
        environment
            .hosts
            .stream(machine, task, "sh -s", script.as_bytes(), writer),
        repository.write(name, move |file| archive::write(
            SyncIoBridge::new(reader),
            file,
            &keys,
            manifest
        )),
    );
    // The host's own message explains more than the end of its output.
    let explain = |error| {
        fetched
            .err()
            .unwrap_or_else(|| Error::cannot(format!("{task} {}", machine.name_any()))(error))
    };
    Ok(stored?.map_err(explain))
}
