//! Keeps an encrypted backup of a server that runs on a node on other nodes of its cluster and in its bucket.

use std::io;
use std::path::Path;
use std::sync::Arc;

use futures::future::join_all;
use kube::api::ListParams;
use kube::core::DeserializeGuard;
use kube::{Api, Client, ResourceExt};
use nico_api::labels::CLUSTER;
use nico_api::{KubernetesCluster, Machine};
use nico_backups::transfer::Host;
use nico_backups::{BackupKeys, COPIES_DIRECTORY, choose_holders};
use nico_runtime::causes::chain;
use nico_ssh::{Access, Deadlines};

use crate::automatic_backups::BackupSource;
use crate::restore::paused_leases;
use crate::status::Source;

/// The backup of the server, in [`COPIES_DIRECTORY`].
pub const SERVER_FILE: &str = "server.jsonl.age";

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
pub(crate) async fn keep(data: Arc<BackupSource>, access: Access) {
    let monitor = &data.access.monitor;
    loop {
        let revision = data.revision().await;
        let outcome = renew(&data, &access).await;
        monitor.set_has_copies(matches!(outcome, Ok(Outcome::Stored(_))));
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

/// Chooses the nodes that hold the copies for a server on `own`.
pub fn holders<'a>(own: &Machine, machines: &'a [Machine]) -> Vec<&'a Machine> {
    let is_peer = |machine: &&Machine| {
        machine.namespace() == own.namespace()
            && machine.metadata.name != own.metadata.name
            && machine.label(CLUSTER) == own.label(CLUSTER)
            && machine.status.iter().any(|it| it.applied_commit.is_some())
    };
    choose_holders(machines.iter().filter(is_peer))
}

async fn renew(data: &BackupSource, access: &Access) -> io::Result<Outcome> {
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
    let encrypted = keys.encrypt(&content)?;
    let stores = holders
        .iter()
        .map(|holder| store(access, holder, &encrypted));
    let results = join_all(stores).await.into_iter().zip(&holders);
    let failures = results.filter_map(|(result, holder)| {
        Some(format!("{}: {}", holder.name_any(), chain(&result.err()?)))
    });
    let failures = Vec::from_iter(failures);
    if cluster.spec.backup().storage.s3.is_some() {
        nico_backups::store_server_backup(client, &cluster, &backup.header.certificates, &content)
            .await?;
    }
    match failures.len() {
        _ if holders.is_empty() => Ok(Outcome::NoHolder),
        count if count == holders.len() => Err(io::Error::other(failures.join("; "))),
        _ => Ok(Outcome::Stored(failures)),
    }
}

async fn store(access: &Access, holder: &Machine, backup: &[u8]) -> io::Result<()> {
    let session = Box::pin(access.connect(holder, &Deadlines::default()))
        .await
        .map_err(io::Error::other)?;
    let file = Path::new(COPIES_DIRECTORY).join(SERVER_FILE);
    Host::Remote(&session)
        .write(&file, backup.len() as u64, backup)
        .await?;
    session.close().await;
    Ok(())
}
