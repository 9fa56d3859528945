//! `nico approve`: confirms the pending removals or taints of a cluster, or a change of critical settings.

use clap::Args;
use nico_enrolment::approval::Pending;

use super::announce;
use crate::connection::{Connection, cluster_name};
use crate::output::Screen;

/// Approve a removal, a taint, or a critical setting.
///
/// A change waits if it removes a node with local volumes or most machines of a role, if `NoExecute` taints would empty
/// most Nodes, or if it changes a setting that cannot be changed node by node. This command lists the
/// consequences, and asks. If the change was a mistake, revert it instead. It also accepts a cluster that has come
/// back empty, with another CA.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Name of the cluster.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: String,
    /// Go on without the backup of etcd that precedes an upgrade, a removal or a critical setting.
    #[arg(long)]
    skip_backup: bool,
    /// Skip the confirmation prompt.
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let (management, name) = (
        arguments.connection.open_for_changes().await?,
        &arguments.cluster,
    );
    let cluster = management.cluster(name).await?;
    let pending = Pending::of(&cluster, arguments.skip_backup)?;
    let confirmation = pending.confirmation(
        &format!("{name} at {}", management.url),
        arguments.skip_backup,
    );
    let mut lines = vec![confirmation.heading];
    for (item, details) in confirmation.items {
        lines.push(format!("  {item}"));
        lines.extend(details.iter().map(|it| format!("    {it}")));
    }
    lines.extend(confirmation.backup.map(str::to_owned));
    announce(&lines, &confirmation.question, arguments.yes)?;
    let (reason, note) = pending
        .approve(&management.api(), &cluster, arguments.skip_backup)
        .await?;
    management.record(&cluster, reason, note).await;
    let change = match pending {
        Pending::DataLoss(_) => "cluster",
        Pending::Removals(_) => "removal",
        Pending::Taints(_) => "change",
        Pending::Settings(_) | Pending::NoBackup(_) => "rollout",
    };
    Ok(Screen::new().say(&format!(
        "Approved. Follow the {change} with `nico status {name} --watch`."
    ))?)
}
