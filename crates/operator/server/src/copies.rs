//! Keeps encrypted backups of a server that runs on a node, and of etcd, on other nodes of its cluster and in its bucket.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures::future::join_all;
use kube::api::ListParams;
use kube::core::DeserializeGuard;
use kube::{Api, Client, ResourceExt};
use nico_api::labels::{CLUSTER, ROLE};
use nico_api::{KubernetesCluster, Machine};
use nico_backups::BackupKeys;
use nico_runtime::causes::chain;
use nico_ssh::{Access, Deadlines, quote};

use crate::automatic_backups::BackupSource;
use crate::restore::paused_leases;
use crate::status::Source;
use crate::transfer::{self, Host};

/// The directory on the other nodes. It has [`SERVER_FILE`], and the etcd backups as the server's own directory has them.
pub const DIRECTORY: &str = "/var/lib/nico/copies";
/// The backup of the server.
pub const SERVER_FILE: &str = "server.jsonl.age";

/// Workers get copies only while fewer control plane nodes have them.
const MIN_HOLDERS: usize = 2;
const ETCD_BACKUPS_PER_CLUSTER: usize = 2;

/// The places that have got the copies.
enum Outcome {
    /// The server runs on no node, or on the only one.
    NoHolder,
    /// The operator is paused, so another server may own the copies.
    Paused,
    /// Holds the failures on the other nodes.
    Stored(Vec<String>),
}

/// Renews the copies after each change. Never returns.
pub(crate) async fn keep(data: Arc<BackupSource>, access: Access, etcd_backups: PathBuf) {
    let monitor = &data.access.monitor;
    let shares_disk = monitor.subscribe().borrow().has_local_backups;
    loop {
        let revision = data.revision().await;
        let outcome = renew(&data, &access, &etcd_backups).await;
        monitor.set_has_local_backups(shares_disk && !matches!(outcome, Ok(Outcome::Stored(_))));
        let is_paused = matches!(outcome, Ok(Outcome::Paused));
        let result = outcome.and_then(|outcome| match outcome {
            Outcome::Stored(failures) if !failures.is_empty() => {
                Err(io::Error::other(failures.join("; ")))
            }
            _ => Ok(()),
        });
        let has_succeeded = data.report(
            Source::Copies,
            "copy the backups off the server's node",
            &result,
        );
        data.wait(revision, has_succeeded && !is_paused).await;
    }
}

/// Lists the Machines of all namespaces.
pub async fn machines(client: &Client) -> kube::Result<Vec<Machine>> {
    let all = Api::<DeserializeGuard<Machine>>::all(client.clone())
        .list(&ListParams::default())
        .await?;
    Ok(all.into_iter().filter_map(|it| it.0.ok()).collect())
}

/// Reads the cluster that has claimed a machine.
pub async fn cluster_of(
    client: &Client,
    machine: &Machine,
) -> kube::Result<Option<KubernetesCluster>> {
    let clusters = Api::<KubernetesCluster>::namespaced(
        client.clone(),
        &machine.namespace().unwrap_or_default(),
    );
    let uid = machine.annotations().get(nico_api::labels::CLUSTER_UID);
    Ok(clusters
        .list(&ListParams::default())
        .await?
        .into_iter()
        .find(|it| it.uid().as_ref() == uid))
}

/// Chooses the nodes that hold the copies for a server on `own`. Their health does not count, so a user knows where to look.
pub fn holders<'a>(own: &Machine, machines: &'a [Machine]) -> Vec<&'a Machine> {
    let is_peer = |machine: &&Machine| {
        machine.namespace() == own.namespace()
            && machine.metadata.name != own.metadata.name
            && machine.label(CLUSTER) == own.label(CLUSTER)
            && machine.status.iter().any(|it| it.applied_commit.is_some())
    };
    let is_worker = |machine: &&Machine| machine.label(ROLE) == Some("worker");
    let mut peers = Vec::from_iter(machines.iter().filter(is_peer));
    peers.sort_by_key(|it| (is_worker(it), &it.metadata.name));
    let control_plane = peers.iter().filter(|it| !is_worker(it)).count();
    peers.truncate(control_plane.max(MIN_HOLDERS));
    peers
}

async fn renew(data: &BackupSource, access: &Access, etcd_backups: &Path) -> io::Result<Outcome> {
    let client = &data.client;
    let machines = machines(client).await.map_err(io::Error::other)?;
    let Some(own) = machines.iter().find(|it| it.runs_nico()) else {
        return Ok(Outcome::NoHolder);
    };
    let is_replaced = machines.iter().any(|it| it.other_server().is_some());
    if is_replaced
        || !paused_leases(client)
            .await
            .map_err(io::Error::other)?
            .is_empty()
    {
        return Ok(Outcome::Paused);
    }
    let Some(cluster) = cluster_of(client, own).await.map_err(io::Error::other)? else {
        return Ok(Outcome::NoHolder);
    };
    // The key may be created now, and the backup has to contain it.
    let keys = BackupKeys::of(client, &cluster).await?;
    let backup = data.backup().await.map_err(io::Error::other)?;
    let (content, holders) = (backup.encode(), holders(own, &machines));
    let (encrypted, files) = (keys.encrypt(&content)?, newest_files(client).await?);
    let stores = holders
        .iter()
        .map(|holder| store(access, holder, &encrypted, etcd_backups, &files));
    let results = join_all(stores).await.into_iter().zip(&holders);
    let failures = results.filter_map(|(result, holder)| {
        Some(format!("{}: {}", holder.name_any(), chain(&result.err()?)))
    });
    let failures = Vec::from_iter(failures);
    if cluster.spec.backup.iter().any(|it| it.storage.s3.is_some()) {
        nico_backups::store_server_backup(client, &cluster, &backup.header.certificates, &content)
            .await?;
    }
    match failures.len() {
        _ if holders.is_empty() => Ok(Outcome::NoHolder),
        count if count == holders.len() => Err(io::Error::other(failures.join("; "))),
        _ => Ok(Outcome::Stored(failures)),
    }
}

/// The files of each cluster's newest backups, relative to the directory of all.
async fn newest_files(client: &Client) -> io::Result<Vec<PathBuf>> {
    let (mut counts, mut files) = (BTreeMap::<PathBuf, usize>::new(), vec![]);
    for backup in transfer::local_backups(client)
        .await
        .map_err(io::Error::other)?
    {
        let count = counts.entry(backup.cluster.clone()).or_default();
        *count += 1;
        if *count <= ETCD_BACKUPS_PER_CLUSTER {
            files.extend(backup.files.map(|name| backup.cluster.join(name)));
        }
    }
    Ok(files)
}

async fn store(
    access: &Access,
    holder: &Machine,
    server: &[u8],
    etcd_backups: &Path,
    files: &[PathBuf],
) -> io::Result<()> {
    let session = Box::pin(access.connect(holder, &Deadlines::default()))
        .await
        .map_err(io::Error::other)?;
    let (host, directory) = (Host::Remote(&session), Path::new(DIRECTORY));
    host.write(&directory.join(SERVER_FILE), server.len() as u64, server)
        .await?;
    let mut prune = format!("cd {DIRECTORY}; find . -mindepth 3 -type f");
    for file in files {
        transfer::copy(
            (Host::Local, &etcd_backups.join(file)),
            (host, &directory.join(file)),
        )
        .await?;
        prune = format!(
            "{prune} ! -path {}",
            quote(&format!("./{}", file.display()))
        );
    }
    transfer::run(&session, &format!("{prune} -delete")).await?;
    session.close().await;
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_other_control_plane_nodes_hold_the_copies_and_workers_make_them_two() {
        let machine = |name: &str| {
            let role = if name.starts_with('w') {
                "worker"
            } else {
                "control-plane"
            };
            let cluster = if name.ends_with("foreign") {
                "other"
            } else {
                "home"
            };
            let status = json!({"appliedCommit": (!name.ends_with("new")).then_some("a")});
            let metadata = json!({"name": name, "labels": {CLUSTER: cluster, ROLE: role}});
            serde_json::from_value::<Machine>(
                json!({"metadata": metadata, "spec": {}, "status": status}),
            )
            .unwrap()
        };
        for (all, expected) in [
            ("c1 c2 c3 w1", "c2 c3"),
            ("w1 c1 c2 c3", "c1 c2 c3"),
            ("c1 w3 w2 w1", "w1 w2"),
            ("c1 c-new c-foreign", ""),
        ] {
            let machines = Vec::from_iter(all.split(' ').map(machine));
            let names = Vec::from_iter(
                holders(&machines[0], &machines)
                    .into_iter()
                    .map(ResourceExt::name_any),
            );
            assert_eq!(names.join(" "), expected, "{all}");
        }
    }
}
