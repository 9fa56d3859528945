//! `nico etcd key`.

use anyhow::Context;
use clap::Args;
use nico_backups::BackupKeys;

use crate::connection::{Connection, cluster_name};
use crate::output::Screen;

/// Print the keys of a cluster's backups.
///
/// The output is an age key file. A cluster that has no key yet gets one.
#[derive(Args)]
pub(super) struct Arguments {
    /// Name of the cluster.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: String,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let management = arguments.connection.open_for_changes().await?;
    let cluster = management.cluster(&arguments.cluster).await?;
    let keys = BackupKeys::of(&management.client, &cluster).await;
    let keys = keys.context("cannot read the keys of the backups")?;
    Ok(Screen::new().write(&keys.to_text())?)
}
