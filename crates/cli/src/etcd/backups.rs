//! `nico etcd backup` and `nico etcd backups`.

use anyhow::{Context, ensure};
use clap::Args;
use jiff::Timestamp;
use kube::ResourceExt;
use kube::api::ListParams;
use nico_api::EtcdBackup;
use nico_api::etcd_backup::{LastBackup, Trigger};
use nico_clusters::report::backups;
use nico_terminal::text::{printable, size};
use serde_json::json;

use super::{follow, submit};
use crate::connection::{Connection, Management, cluster_name};
use crate::format::Output;
use crate::output::Screen;

/// Back up the etcd of a cluster now.
///
/// Waits until the backup is stored and verified.
#[derive(Args)]
pub(super) struct Create {
    /// Name of the cluster.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: String,
    #[command(flatten)]
    connection: Connection,
}

/// List etcd backups, newest first.
///
/// The list includes the backups of deleted clusters.
#[derive(Args)]
pub(super) struct List {
    /// List only the backups of this cluster.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: Option<String>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn create(arguments: Create) -> anyhow::Result<()> {
    let (management, name) = (
        arguments.connection.open_for_changes().await?,
        &arguments.cluster,
    );
    let cluster = management.cluster(name).await?;
    let request = |time| EtcdBackup::request(&cluster, Trigger::Manual, time);
    let backup = submit(&management, request).await?;
    Screen::new().say(&format!("Backing up {name} as {}", backup.name_any()))?;
    let backup = follow(&management, &backup, |it| Ok(it.is_finished())).await?;
    let status = backup.status.clone().unwrap_or_default();
    ensure!(
        backup.is_good(),
        "cannot back up {name}: {}",
        printable(&status.message.unwrap_or_default())
    );
    let stored = LastBackup::from(&backup);
    let (bytes, places) = (
        size(stored.size.unsigned_abs()),
        printable(&stored.places()),
    );
    Ok(Screen::new().say(&format!("Stored and verified {bytes} {places}"))?)
}

pub(super) async fn list(arguments: List) -> anyhow::Result<()> {
    let management = arguments.connection.open().await?;
    let all = of(&management, arguments.cluster.as_deref()).await?;
    let report = json!({"apiVersion": "v1", "kind": "List", "items": all});
    let format = arguments.output.format;
    format.print(&report, |width| {
        backups::lines(&all, Timestamp::now(), width)
    })
}

/// Returns the backups of a cluster, or of all, newest first.
pub(super) async fn of(
    management: &Management,
    cluster: Option<&str>,
) -> anyhow::Result<Vec<EtcdBackup>> {
    let listed = management
        .api::<EtcdBackup>()
        .list(&ListParams::default())
        .await;
    let mut all = listed.context("cannot list the EtcdBackups")?.items;
    all.retain(|it| cluster.is_none_or(|name| it.spec.cluster_ref.name == name));
    all.iter_mut()
        .for_each(|it| it.metadata.managed_fields = None);
    backups::sort(&mut all);
    Ok(all)
}
